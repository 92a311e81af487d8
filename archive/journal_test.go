package archive

import (
	"context"
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// oneNote is a Notebook that can only be read.
type oneNote struct {
	Notebook
	key, value string
}

func (n oneNote) Notes(_ context.Context, from, to string, f func(string, []byte) error) error {
	if n.key < from || n.key >= to {
		return nil
	}
	return f(n.key, []byte(n.value))
}

// TestJournalOfRelease reads a note that commit 80abef5 has written. It has the purges of a
// context, of a message and of a summary, and one that an operator has skipped. Notes like this are
// in users' archives, so it never changes.
func TestJournalOfRelease(t *testing.T) {
	note := oneNote{
		key: "purges/1767225600003-003-ffbce5a5441bf90c",
		value: `[{"shard":3,"context":"5d5766cf2d78701614200418ee145069","index":10,"purged_ms":1767225600000},` +
			`{"shard":3,"context":"31e06f7d89feb99a0e6c0affe198748c","index":11,"purged_ms":1767225600001,"born":7,` +
			`"seqs":[{"From":2,"To":3}],"key":"8e6704b742671dc1fbe85bed878c1c32"},` +
			`{"shard":3,"context":"~31e06f7d89feb99a0e6c0affe198748c","index":12,"purged_ms":1767225600002,"born":7,` +
			`"key":"207ae88eb32b146431377f36e6941927","summary":true},` +
			`{"shard":3,"context":"~1b34ffb5e8ddb2c95579f505568bc5df","index":13,"purged_ms":1767225600003,"skipped":true}]`,
	}
	const firstMs = 1767225600000
	got, err := ReadJournal(t.Context(), note, firstMs)
	require.NoError(t, err)

	whole, chat, mistake := HashID("whole"), HashID("chat"), HashID("mistake")
	messageKey := state.MessageKey([]byte("chat"), []byte("m1"))
	summaryKey := state.MessageKey([]byte("chat"), nil)
	require.Equal(t, map[string][]PurgeRecord{
		whole: {{Shard: 3, Context: whole, Index: 10, PurgedMs: firstMs}},
		chat: {
			{Shard: 3, Context: chat, Index: 11, PurgedMs: firstMs + 1, Born: 7, Key: hex.EncodeToString(messageKey[:]),
				Seqs: []ring.Range{{From: 2, To: 3}}},
			{Shard: 3, Context: chat, Index: 12, PurgedMs: firstMs + 2, Born: 7, Key: hex.EncodeToString(summaryKey[:]),
				Summary: true},
		},
		mistake: {{Shard: 3, Context: mistake, Index: 13, PurgedMs: firstMs + 3, Skipped: true}},
	}, got)
}
