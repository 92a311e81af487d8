package gateway_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompactionLacksADeletedMessage(t *testing.T) {
	withNodes(t, 1, nil, func(t *testing.T, g *rig) {
		g.turn(responses, "c", nil, "a")
		g.turn(responses, "c", nil, "a", "re: a", "b")
		g.OK("DELETE", contextPath("c")+"/messages?seq=4", nil)
		var read string
		g.Intercept(func(w http.ResponseWriter, _ *http.Request, raw []byte) bool {
			read = string(raw)
			fmt.Fprint(w, "{}")
			return true
		})
		g.OK("POST", responses+"/compact", request(responses, nil, "a", "re: a", "b", "re: b"), "X-Fastpaca-Context", "c")
		require.Contains(t, read, "re: a")
		require.NotContains(t, read, "re: b")
	})
}

// With OpenAI, deleting a response does not change the history that a program keeps itself.
func TestStatelessClientKeepsADeletedResponse(t *testing.T) {
	withNodes(t, 1, nil, func(t *testing.T, g *rig) {
		g.OK("POST", responses, request(responses, nil, "a"))
		second := g.OK("POST", responses, request(responses, nil, "a", "re: a", "b")).Body()
		g.OK("POST", responses, request(responses, nil, "a", "re: a", "b", "re: b", "c"))
		g.OK("DELETE", responses+"/"+second["id"].(string), nil)
		g.OK("POST", responses, request(responses, nil, "a", "re: a", "b", "re: b", "c", "re: c", "d"))
		require.Equal(t, []string{"a", "re: a", "b", "re: b", "c", "re: c", "d"}, g.Last().Texts())
	})
}
