package tests_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// roles returns the first letters of the roles that the model has got last.
func (g *rig) roles() (letters string) {
	for _, m := range g.Last().List() {
		letters += m.(doc)["role"].(string)[:1]
	}
	return letters
}

func TestSystemMessageKeepsItsRoleForClaude(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for _, mode := range []string{"append", "auto", "full"} {
			c := &chatClient{rig: g, path: messages, id: mode, mode: mode, model: "m"}
			c.send(new(int), user("a"), system("No refunds."))
			require.Equal(t, "us", g.roles())
			c.send(new(int), system("Before a question."), user("b"))
			require.Equal(t, "usau", g.roles())
			c.send(new(int), append(photoStep(messages, []doc{{"type": "text", "text": "Done."}}), system("After a result."))...)
			require.Equal(t, "usauauaus", g.roles())
			require.Equal(t, 1, strings.Count(g.body(), "<system>"))

			read := g.OK("GET", contextPath(c.id)+"/context?format=anthropic", nil).Text
			require.Equal(t, 3, strings.Count(read, "<system>"), "a read has no retry for an older model")
		}

		g.OK("POST", contextPath("note")+"/messages?create=true", doc{"messages": []doc{user("a"), system("Shipped."), assistant("b")}})
		g.turn(messages, "note", nil, "c")
		require.Equal(t, "uau", g.roles(), "a message of the back end stays as it was")

		c := &chatClient{rig: g, path: messages, id: "deleted", mode: "append", model: "m"}
		c.send(new(int), user("a"), system("No refunds."))
		g.OK("DELETE", contextPath(c.id)+"/messages?seq=3", nil)
		c.send(new(int), user("b"))
		require.NotContains(t, g.roles(), "s", "it has lost its reply")
		require.Contains(t, g.body(), "No refunds.")
	})
}

func TestSystemMessageForAModelThatRejectsItsRole(t *testing.T) {
	hasRole := containing(`"role":"system"`)
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for n, how := range []rejection{
			{400, "role 'system' is not supported on this model"},
			{400, "Invalid parameters"},
			{500, "System message must be at the beginning."},
		} {
			c := &chatClient{rig: g, path: messages, id: fmt.Sprint("older", n), mode: "append", model: "m"}
			c.send(new(int), user("a"), system("No refunds."))
			c.model = "older"
			rejections := g.reject(how.status, how.text, hasRole)
			wantFailed := []int{min(n+1, 2), 0, 0} // only the first error names the role
			for i, want := range wantFailed {
				res, failed := c.send(rejections, user("b"))
				require.Equal(t, http.StatusOK, res.Status, how.text)
				require.Equal(t, want, failed, "%s, turn %d", how.text, i)
				require.Contains(t, g.body(), "<system>No refunds.")
			}
			g.Intercept(nil)
			c.model = "m"
			c.send(rejections, user("c"))
			require.True(t, hasRole(g.body()))
		}

		c := g.chatWithImages(messages, "other-cause", "https://files.invalid/old")
		c.send(new(int), user("a"), system("No refunds."))
		res, _ := c.send(g.reject(400, "Invalid thinking block: the system prompt differs", containing("/old")), user("b"))
		require.Equal(t, http.StatusOK, res.Status)
		require.True(t, hasRole(g.body()), "another cause does not cost the role")
	})
}
