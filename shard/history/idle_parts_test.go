package history

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/wal/walfs"
)

func TestTwinsNeverShareAFile(t *testing.T) {
	d := openIdle(t, walfs.NewMem())
	var live Refs
	for sum := uint64(1); sum <= compactFanIn; sum++ {
		receipts := Ref{ReceiptsOrdinal, sum}
		refs := []Ref{{0, sum}, {PartOrdinal, sum}, receipts, receipts.Twin()}
		require.NoError(t, addRecords(d, refs...))
		live = SortRefs(append(live, refs...))
	}
	requireApart := func(d *Idle, files int) {
		t.Helper()
		require.Len(t, d.list(0), files)
		requireRecords(t, d, live)
		for _, ref := range live.Of(ReceiptsOrdinal) {
			both := func(f *idleFile) bool { return f.find(ref) != nil && f.find(ref.Twin()) != nil }
			require.False(t, slices.ContainsFunc(d.list(0), both))
		}
	}
	requireApart(d, kinds*compactFanIn)
	require.NoError(t, compactAll(d, live))
	requireApart(d, kinds)
	replica := openIdle(t, walfs.NewMem())
	require.NoError(t, replica.Receive(0, bytes.NewReader(idleStream(t, d, live))))
	requireApart(replica, kinds)
}
