package httpd

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

func TestBriefWindowHasNoListsOfSeqs(t *testing.T) {
	const path = "/v1/contexts/thread"
	g := newRig(t)
	read := func(query string) jsonscan.Fields {
		return jsonscan.ParseFields([]byte(g.ok(http.StatusOK, "GET", path+"/context?record=true&"+query, "")))
	}
	addExchange := func(n int) {
		const body = `{"record":{"sent":[[1,1]]},"messages":[{"role":"user","content":"Q%d"},{"role":"assistant","content":"A%[1]d"},` +
			`{"role":"langgraph","token_count":0,"parts":[{"type":"list"}]}]}`
		g.ok(http.StatusCreated, "POST", path+"/messages?create=true&log_only=1", fmt.Sprintf(body, n))
	}
	addExchange(0)
	addExchange(1)

	whole := read("since=")
	require.Contains(t, string(whole.Get("messages")), "fastpaca_turn")
	require.JSONEq(t, "[[1,2],[4,5]]", string(whole.Object("record").Get("sent")))
	for _, query := range []string{"brief=true", "brief=true&since=" + whole.Text("window_id")} {
		brief := read(query)
		require.Len(t, jsonscan.List(brief.Get("messages")), 4)
		require.NotContains(t, string(brief.Get("messages")), "fastpaca_turn")
		require.JSONEq(t, "[]", string(brief.Get("segments")))
		require.JSONEq(t, "[]", string(brief.Object("record").Get("sent")))
	}
	converted := read("brief=true&format=openai")
	require.Equal(t, whole.Object("record").Get("sent"), converted.Object("record").Get("sent"))

	held := read("brief=true&since=").Text("window_id")
	addExchange(2)
	changed := read("brief=true&since=" + held)
	require.EqualValues(t, 4, changed.Number("kept"))
	require.Len(t, jsonscan.List(changed.Get("messages")), 2)
	require.Zero(t, read("since="+held).Number("kept"), "the held messages lack their records")
}
