package main

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/proc"
	"github.com/fastpaca/context-store/internal/suite"
	"github.com/fastpaca/context-store/internal/testos"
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

func TestStorageSizes(t *testing.T) {
	var o storageOptions
	require.NoError(t, o.parseSizes("100,2000"))
	require.Equal(t, []int{100, 2000}, o.sizes)
	for _, bad := range []string{"", "x", "0", "2000,1000", "1000,1000"} {
		require.Error(t, o.parseSizes(bad), bad)
	}
}

func TestStorageScenario(t *testing.T) {
	testos.NeedLinux(t)
	suite.Need(t, suite.E2E)
	bin, err := proc.Binary(t.TempDir())
	require.NoError(t, err)
	b := newTestBench(t)
	b.bin, b.opt.storage = bin, storageOptions{sizes: []int{100}, timeout: time.Minute}
	b.begin(storageScenario)
	require.NoError(t, storage(b))
	facts := map[string]float64{}
	for _, f := range b.rep.Facts {
		facts[f.ID] = f.Value
	}
	require.InEpsilon(t, 6.3, facts["storage.100.stored"], 0.05)
	for _, id := range []string{"written", "disk", "start.read", "window.p99", "purge.written", "memory"} {
		require.Positive(t, facts["storage.100."+id], id)
	}
}
