package httpd

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/store/turn"
)

func TestTurnWritesOnlyToItsIncarnation(t *testing.T) {
	g := newRig(t)
	store, message := g.s.Client(nodeItself), textMessage("A reply for user u1.")
	create := func() string {
		g.ok(201, "POST", "/v1/contexts/c/messages?create=true", `{"message":`+textMessage("Hello.")+`}`)
		response, err := feature.Exchange(context.Background(), store, http.MethodGet, "/v1/contexts/c/turns/k", nil)
		require.NoError(t, err)
		now, err := turn.DecodeWindow(response)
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
		send := func(incarnation string) error {
			_, err := feature.Call(context.Background(), store, http.MethodPost, "/v1/contexts/c"+write[0]+turn.Guard(incarnation), []byte(write[1]))
			return err
		}
		require.ErrorIs(t, send(old), client.ErrNotFound, write[0])
		require.NoError(t, send(current), write[0])
	}
}
