package client_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
)

// meter counts the requests of a client, and the bytes of their responses.
type meter struct{ requests, bytes atomic.Int64 }

func (m *meter) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	m.requests.Add(1)
	m.bytes.Add(int64(len(body)))
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, err
}

func TestTurnTransfersItsNewMessages(t *testing.T) {
	var m meter
	ctx, chat := t.Context(), (&client.Client{HTTPClient: &http.Client{Transport: &m}}).Conversation(t.Name())
	uncached := (&client.Client{WindowCacheBytes: -1}).Conversation(t.Name())
	read := &client.WindowOptions{Format: "openai"}
	_, _, err := chat.Turn(ctx, client.System(strings.Repeat("Be brief. ", 500)), &client.WriteOptions{Create: &client.Settings{}}, read)
	require.NoError(t, err)
	for turn := range 5 {
		m = meter{}
		written, window, err := chat.Turn(ctx, []client.Message{client.User(fmt.Sprint(turn)), client.Assistant("Yes.")}, nil, read)
		require.NoError(t, err)
		require.EqualValues(t, 1, m.requests.Load())
		require.Less(t, m.bytes.Load(), int64(1000))
		require.Equal(t, written.Version, window.Version)
		full, err := uncached.Window(ctx, read)
		require.NoError(t, err)
		require.Equal(t, full, window)

		// Nothing that the caller does to its window reaches the next one.
		for _, message := range window.Messages {
			clear(message.JSON)
		}
		window.Messages[0] = client.User("changed")
		if turn == 2 {
			_, err = uncached.RemoveMessage(ctx, client.Ref{Seq: written.Seq}, nil)
			require.NoError(t, err)
		}
	}

	written, window, err := chat.Turn(ctx, client.User("More than one token."), nil, &client.WindowOptions{BudgetTokens: 1})
	require.ErrorIs(t, err, client.ErrBudgetTooSmall)
	require.Nil(t, window)
	require.EqualValues(t, 12, written.Seq)
}

func TestConcurrentTurns(t *testing.T) {
	ctx, chat := t.Context(), (&client.Client{}).Conversation(t.Name())
	_, err := chat.Create(ctx, nil)
	require.NoError(t, err)
	var turns sync.WaitGroup
	for range 4 {
		turns.Go(func() {
			for range 10 {
				written, window, err := chat.Turn(ctx, client.User("x"), nil, nil)
				if err != nil || window.Version < written.Version || int64(len(window.Messages)) != window.Version {
					t.Errorf("after %+v: %+v, %v", written, window, err)
					return
				}
				for i, m := range window.Messages {
					if m.Seq != int64(i+1) {
						t.Errorf("message %d has seq %d", i, m.Seq)
					}
				}
			}
		})
	}
	turns.Wait()
}

func TestReplyKeepsTheRecordOfItsWindow(t *testing.T) {
	ctx, chat := t.Context(), (&client.Client{}).Conversation(t.Name())
	_, window, err := chat.Turn(ctx, client.User("In stock?"), &client.WriteOptions{Create: &client.Settings{}}, &client.WindowOptions{Record: true})
	require.NoError(t, err)
	window.Record.Model = "m"
	window.Record.Usage = map[string]int{"input_tokens": 9, "output_tokens": 2}
	_, err = chat.Append(ctx, client.Assistant("Yes."), &client.WriteOptions{Record: window.Record})
	require.NoError(t, err)

	reply, err := chat.Message(ctx, client.Ref{Seq: 2})
	require.NoError(t, err)
	stored, err := json.Marshal(reply)
	require.NoError(t, err)
	require.Contains(t, string(stored),
		`"fastpaca_turn":{"seq":2,"source":"client","model":"m","usage":{"input":9,"cached":0,"output":2},"budget":100000,"sent":[[1,1]]}`)

	page, err := chat.Page(ctx, &client.HistoryOptions{Format: "gemini"})
	require.NoError(t, err)
	require.Equal(t, []int64{1, 2}, page.Seqs)
	require.Equal(t, "model", page.Messages[1].Role)
}
