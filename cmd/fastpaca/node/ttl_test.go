package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/stretchr/testify/require"
)

func (s *archivingServer) updatedAt(id string) time.Time {
	info, err := (&client.Client{Addr: s.base}).Conversation(id).Info(context.Background())
	require.NoError(s.t, err)
	return info.UpdatedAt
}

// openBriefDraft creates a context with a TTL of two seconds and the open draft "k". It returns false
// if the context has expired before the draft could hold it, as it does when the machine stalls.
func (s *archivingServer) openBriefDraft(id string) (updated time.Time, ok bool) {
	var created struct {
		UpdatedAt time.Time `json:"updated_at"`
	}
	path := "/v1/contexts/" + id
	require.NoError(s.t, json.Unmarshal(s.call("PUT", path, `{"ttl_seconds":2}`, 201), &created))
	piece := client.Request{Method: "POST", Path: path + "/drafts/k", Body: json.RawMessage(`{"text":"The B-20 is","ttl_ms":600000}`)}
	err := (&client.Client{Addr: s.base}).Do(s.t.Context(), piece, nil)
	if errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrDeleted) {
		return time.Time{}, false
	}
	require.NoError(s.t, err)
	return created.UpdatedAt, s.exists(id) // the write succeeds even if its hold comes too late
}

func TestOpenDraftHoldsOffTheTTL(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), withoutArchive)
	var id string
	var updated time.Time
	contexts := 0
	s.await("a draft that opens within the TTL", func() (ok bool) {
		contexts++
		id = fmt.Sprint("streaming-", contexts)
		updated, ok = s.openBriefDraft(id)
		return ok
	})
	s.write("PUT", "idle", `{"ttl_seconds":3}`)
	s.await("expiry", func() bool { return !s.exists("idle") })
	require.Equal(t, updated, s.updatedAt(id))
	s.write("POST", id+"/messages", `{"message":`+textMessage("The B-20 is sold out.")+`}`, "Idempotency-Key", "k")
}

func TestPutWithoutAChangeKeepsTheDate(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), withoutArchive)
	const settings = `{"token_budget":100,"policy":{"strategy":"budget"},"ttl_seconds":600,"metadata":{"a":1}}`
	s.write("PUT", "chat", settings)
	for _, c := range []struct {
		body  string
		moves bool
	}{
		{"", false}, {settings, false}, {`{"merge_metadata":{"a":1}}`, false}, {`{"merge_metadata":{"a":2}}`, true},
		{`{"metadata":{}}`, true}, {`{"token_budget":101}`, true}, {`{"ttl_seconds":0}`, true}, {`{"ttl_seconds":0}`, false},
	} {
		before := s.updatedAt("chat")
		time.Sleep(2 * time.Millisecond)
		s.write("PUT", "chat", c.body)
		require.Equal(t, c.moves, s.updatedAt("chat").After(before), c.body)
	}
}
