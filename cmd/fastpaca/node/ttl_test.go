package node

import (
	"context"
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

func TestOpenDraftHoldsOffTheTTL(t *testing.T) {
	t.Parallel()
	s := startServer(t, t.TempDir(), withoutArchive)
	s.write("PUT", "streaming", `{"ttl_seconds":2}`)
	updated := s.updatedAt("streaming")
	s.write("POST", "streaming/drafts/k", `{"text":"The B-20 is","ttl_ms":600000}`)
	s.write("PUT", "idle", `{"ttl_seconds":3}`)
	s.await("expiry", func() bool { return !s.exists("idle") })
	require.Equal(t, updated, s.updatedAt("streaming"))
	s.write("POST", "streaming/messages", `{"message":`+textMessage("The B-20 is sold out.")+`}`, "Idempotency-Key", "k")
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
