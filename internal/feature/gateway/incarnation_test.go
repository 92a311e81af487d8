package gateway

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature/gateway/turns"
)

// writeRecorder is a store that accepts every write, and notes its URL.
type writeRecorder struct {
	state  turns.Window
	writes []string
}

func (s *writeRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	body := "{}"
	if r.Method == http.MethodPost {
		s.writes = append(s.writes, r.URL.RequestURI())
	} else {
		body = string(s.state.AppendHead(nil))
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestEveryWriteOfATurnNamesItsIncarnation(t *testing.T) {
	store := &writeRecorder{}
	store.state.Incarnation, store.state.UsedTokens = "7.3", 10
	turn := &turn{store: &client.Client{Addr: "http://store", HTTPClient: &http.Client{Transport: store}}, id: "c", key: "k", Window: store.state}
	turn.keeper = &keeper{turn: turn, quit: func() {}, done: make(chan struct{})}
	close(turn.keeper.done)
	require.NoError(t, turn.keeper.write(context.Background(), []byte("A reply"), turns.Lease))
	require.NoError(t, turn.commit([][]byte{[]byte(`{"role":"assistant","content":"A reply"}`)}, 100))
	guard := turns.Guard("7.3")
	require.Equal(t, []string{"/v1/contexts/c/drafts/k" + guard, "/v1/contexts/c/messages" + guard, "/v1/contexts/c/usage" + guard}, store.writes)
}
