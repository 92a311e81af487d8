package httpd

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRecallAfterAPaste(t *testing.T) {
	for _, words := range []int{80, 3000} {
		cluster := newTestCluster(t, 3)
		g := cluster.nodes[1]
		g.chatWith("other", `{"user":"u7"}`, strings.Repeat("Filler. ", 900)+"My dog likes carrots."+strings.Repeat(" More.", 900))
		c := g.longChat("c", `{"user":"u7"}`, "My dog is called Biscuit.")
		var paste strings.Builder
		for i := range words {
			fmt.Fprint(&paste, "w", i, " ")
		}
		c.post("/messages", `{"messages":[`+msg("a", "assistant", strings.Repeat("Sorry. ", 400))+`,`+
			msg("q", "user", paste.String()+"What is my dog called?")+`]}`, 201)

		// The budget leaves room for the paste, but not for the reply before it.
		var last struct {
			Message struct {
				Tokens int `json:"token_count"`
			}
		}
		require.NoError(t, json.Unmarshal([]byte(g.do("GET", c.base+"/messages/q", "").want(t, 200)), &last))
		path := fmt.Sprint(c.base, "/context?recall_scope=user&recall_tokens=600&budget_tokens=", last.Message.Tokens+700)
		quotation := func() string {
			cluster.spread.Store(true)
			defer cluster.spread.Store(false)
			return quotationText.FindString(g.do("GET", path, "").want(t, 200))
		}
		first := quotation()
		require.Contains(t, first, "Biscuit")
		require.Contains(t, first, "likes carrots")

		// The terms stay for the turn, although the statistics of the scope change.
		g.chatWith("other2", `{"user":"u7"}`, paste.String())
		require.Equal(t, first, quotation())

		c.steps("purge m1")
		again := quotation()
		require.NotContains(t, again, "Biscuit")
		require.Contains(t, again, "likes carrots")
	}
}

func TestLanguageOfAContext(t *testing.T) {
	cluster := newTestCluster(t, 3)
	g := cluster.nodes[1]
	long := strings.Repeat("Ja. ", 2000) + "Die Rechnungen sind bezahlt." + strings.Repeat(" Nein.", 2000)
	g.chatWith("de", `{"user":"u7","language":"de"}`, long, "Мои заказы")
	g.chatWith("unset", `{"user":"u7"}`, "Zwei Rechnungen", "Нет заказов")
	c := g.longChat("c", `{"user":"u7"}`)
	cluster.spread.Store(true)

	g.finds("metadata[user]=u7&q=заказ", "de/2", "unset/2")
	names, result := g.hits("metadata[user]=u7&q=Rechnung")
	require.Equal(t, []string{"de/1"}, names)
	require.Contains(t, result.Hits[0].Snippet, "Rechnungen")
	for range 2 { // the second read quotes the pinned message
		body := g.do("GET", c.base+"/context?budget_tokens=900&recall_tokens=500&recall_scope=user&recall_query=Rechnung", "").want(t, 200)
		require.Contains(t, body, "Rechnungen sind bezahlt")
	}
}
