package main

import (
	"encoding/json"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func TestStoredConversationsAreRealistic(t *testing.T) {
	suite.Sequential(t)
	if testing.Short() {
		t.Skip("it needs a large sample")
	}
	f, err := newFiller(nil)
	require.NoError(t, err)
	const n = 100
	var all []byte
	for i := range n {
		body, size := f.conversation(i)
		var got struct{ Messages []json.RawMessage }
		require.NoError(t, json.Unmarshal(body, &got))
		require.Len(t, got.Messages, storedMessages)
		for _, m := range got.Messages {
			size -= len(m)
		}
		require.Zero(t, size)
		all = append(all, body...)
	}
	require.InEpsilon(t, 63_000, len(all)/n, 0.05)
	encoder, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	require.InDelta(t, 4, float64(len(all))/float64(len(encoder.EncodeAll(all, nil))), 1, "compression ratio")
}
