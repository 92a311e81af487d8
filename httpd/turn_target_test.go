package httpd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTurnWritesOnlyToItsIncarnation(t *testing.T) {
	g := newRig(t)
	message := textMessage("A reply for user u1.")
	create := func() string {
		g.ok(201, "POST", "/v1/contexts/c/messages?create=true", `{"message":`+textMessage("Hello.")+`}`)
		now, err := g.s.self.Chat("c").RenewTurn(t.Context(), "k", 0)
		require.NoError(t, err)
		return now.Incarnation
	}
	old := create()
	g.ok(202, "POST", "/v1/contexts/c/purge", "")
	current := create()
	for _, write := range [][2]string{
		{"/drafts/k", `{"offset":0,"text":"A reply"}`},
		{"/usage", `{"used_tokens":5,"input_tokens":50}`},
		{"/messages", `{"if_version":1,"messages":[` + message + `]}`},
		{"/rewrite", `{"from_seq":2,"messages":[` + message + `]}`},
	} {
		target := "/v1/contexts/c" + write[0] + "?if_incarnation="
		_, response := g.inProcess(nodeItself, "POST", target+old, write[1])
		require.Equal(t, "context_not_found", errorCode(response), write[0])
		status, _ := g.inProcess(nodeItself, "POST", target+current, write[1])
		require.Less(t, status, 300, write[0])
	}
}
