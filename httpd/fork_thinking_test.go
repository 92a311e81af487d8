package httpd

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestForkOmitsStaleThinking(t *testing.T) {
	c := newChat(t)
	exchange := func(n int) {
		id := strconv.Itoa(n)
		c.ok(201, "POST", c.base+"/messages", `{"messages":[`+msg("q"+id, "user", "Stock?")+`,{"id":"a`+id+`","role":"assistant",
			"content":[{"type":"thinking","thinking":"Hm.","signature":"sig`+id+`"},{"type":"text","text":"Yes."}]}]}`)
	}
	signatures := func(id string) []string {
		return regexp.MustCompile(`sig\d`).FindAllString(c.ok(200, "GET", "/v1/contexts/"+id+"/context?format=anthropic", ""), -1)
	}
	for n := 1; n <= 4; n++ {
		exchange(n)
	}
	c.fork("chat", `{"id":"whole"}`)
	require.Len(t, signatures("whole"), 4)

	c.ok(200, "DELETE", c.base+"/messages/a2", "")
	c.ok(200, "PUT", c.base+"/messages/q3", `{"message":`+msg("q3", "user", "Price?")+`}`)
	exchange(5)
	require.Equal(t, []string{"sig1", "sig5"}, signatures("chat"))
	c.fork("chat", `{"id":"all"}`)
	require.Equal(t, []string{"sig1", "sig5"}, signatures("all"))

	c.fork("chat", `{"id":"part","through":"a3"}`)
	c.base = "/v1/contexts/part"
	exchange(6)
	require.Equal(t, []string{"sig1", "sig6"}, signatures("part"))

	c.ok(400, "POST", c.base+"/import", `{"context":{"last_seq":7,"stale_thinking":[2,8]}}`)
}
