package gateway

import (
	"io"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/core/coretest"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store/turn"
	"github.com/fastpaca/context-store/store/turn/record"
)

func TestCallsOfACommit(t *testing.T) {
	began := turn.State{Held: true, Incarnation: "7.3", Version: 4, LastSeq: 2, Anchor: 2}
	summarized, overtaken, replaced := began, began, began
	summarized.Version = 5
	overtaken.Version, overtaken.LastSeq, overtaken.Held = 5, 4, false
	replaced.Incarnation = "8.9"

	const question, unstorable = `{"role":"user","content":"Q"}`, `{"role":"user","content":[]}`
	for name, c := range map[string]struct {
		now       turn.State
		input     string
		upgrading bool
		calls     string
		err       error
	}{
		"unchanged":  {now: began, input: question, calls: "POST DELETE"},
		"summarized": {now: summarized, input: question, calls: "POST GET POST DELETE"},
		"overtaken":  {now: overtaken, input: question, calls: "POST GET DELETE", err: errOvertaken},
		"replaced":   {now: replaced, input: question, calls: "POST GET DELETE", err: errPurged},
		"repaired":   {now: began, input: unstorable, calls: "POST POST DELETE"},
		// Its leader would store the turn in the other user's context.
		"replaced during an upgrade": {now: replaced, input: question, upgrading: true, calls: "GET DELETE", err: errPurged},
	} {
		var calls []string
		stored := 0
		store := coretest.Script(func(r *http.Request) (int, string) {
			calls = append(calls, r.Method)
			if path.Base(r.URL.Path) != "messages" {
				return http.StatusOK, string((&turn.Window{State: c.now}).AppendTo(nil))
			}
			body, _ := io.ReadAll(r.Body)
			switch {
			case strings.Contains(string(body), unstorable):
				return http.StatusBadRequest, `{"error":"invalid_message","message":"-"}`
			case !c.upgrading && r.URL.Query().Get(turn.GuardParameter) != c.now.Incarnation:
				return http.StatusNotFound, `{"error":"context_not_found","message":"-"}`
			case jsonscan.ParseFields(body).Number("if_version") != c.now.Version:
				return http.StatusConflict, `{"error":"conflict","message":"-"}`
			}
			stored += len(jsonscan.List(jsonscan.ParseFields(body).Get("messages")))
			return http.StatusCreated, "{}"
		}).Store()
		x := &pendingTurn{store: store, id: "c", key: "k", input: [][]byte{[]byte(c.input)}}
		x.State = began
		if !c.upgrading {
			x.Record = &record.Pending{}
		}
		x.keeper = startKeeper(x)

		err := x.commit([][]byte{[]byte(`{"role":"assistant","content":"A"}`)}, 0)
		require.Equal(t, c.err, err, name)
		require.Equal(t, c.calls, strings.Join(calls, " "), name)
		require.Equal(t, err == nil, stored == 2, name)
	}
}
