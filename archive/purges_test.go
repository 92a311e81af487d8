package archive_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// purgeNode leads shard 3, in which contexts were purged.
type purgeNode struct {
	purged  []state.PurgedID
	settled uint64
	clean   uint64
	fault   error
}

func (n *purgeNode) Leads(group uint32) bool { return group == 3 }

func (n *purgeNode) PurgesInArchive(group uint32, tried uint64) (p shard.ArchivePurge) {
	if n.LeftInArchive(group) > 0 {
		p = shard.ArchivePurge{Purged: n.purged, Settled: n.settled}
	}
	return p
}

func (n *purgeNode) LeftInArchive(group uint32) int {
	if group != 3 {
		return 0
	}
	return len(n.purged)
}

func (n *purgeNode) PurgedInArchive(group uint32, through uint64) {
	if group == 3 {
		n.clean = through
	}
}

func (n *purgeNode) ArchiveFault(err error) { n.fault = err }

// purgeStore notes what is deleted.
type purgeStore struct {
	archive.Store
	ids  []string
	fail error
}

func (s *purgeStore) Purge(_ context.Context, id string, _ uint64) error {
	if s.fail == nil {
		s.ids = append(s.ids, id)
	}
	return s.fail
}

func (s *purgeStore) Erase(_ context.Context, name string, seqs []ring.Range) error {
	return s.Purge(context.Background(), fmt.Sprint(name, seqs), 0)
}

type batchStore struct{ purgeStore }

func (s *batchStore) PurgeAll(ctx context.Context, ids []string, before []uint64) error {
	return s.Purge(ctx, fmt.Sprint(ids, before), 0)
}

func TestBatchesHaveOnlyWholeContexts(t *testing.T) {
	n := &purgeNode{purged: []state.PurgedID{
		{ID: "a", Index: 1}, {ID: "b", Index: 2}, {ID: "c", Index: 3, Seqs: []ring.Range{{From: 3, To: 4}}},
		{ID: "d", Index: 4}, {ID: "e", Index: 5, Within: true}, {ID: "f", Index: 6}, {ID: "g", Index: 7},
	}}
	s := &batchStore{}
	p := archive.NewPurges(archive.PurgesConfig{Store: s, Node: n})
	for range 2 { // the second round has nothing to do
		require.NoError(t, p.Round(t.Context()))
	}
	require.Equal(t, []string{"[a b] [1 2]", "c[{3 4}]", "[d] [4]", "[f g] [6 7]"}, s.ids)
}

// Purged contexts are deleted at once, and again when no node sends them any more. Only then the
// archive is clean of them. What fails is tried again.
func TestPurgesAreDeletedUntilTheyAreSettled(t *testing.T) {
	n := &purgeNode{purged: []state.PurgedID{{ID: "a", Index: 5}, {ID: "b", Index: 7, Seqs: []ring.Range{{From: 3, To: 4}}}}}
	s := &purgeStore{fail: archive.ErrDenied}
	p := archive.NewPurges(archive.PurgesConfig{Store: s, Node: n})
	round := func(want ...string) {
		t.Helper()
		s.ids = nil
		require.ErrorIs(t, p.Round(context.Background()), s.fail)
		require.Equal(t, s.fail, n.fault)
		require.True(t, slices.Equal(want, s.ids), s.ids)
	}
	round()
	require.Zero(t, n.clean)
	s.fail = nil
	const b = "b[{3 4}]" // two of its messages
	round("a", b)
	require.Zero(t, n.clean)
	round()
	n.settled = 6
	n.purged = append(n.purged, state.PurgedID{ID: "c", Index: 9})
	round("a", "c")
	require.EqualValues(t, 6, n.clean)
	s.fail, n.settled = archive.ErrUnavailable, 9
	round()
	require.EqualValues(t, 6, n.clean)
	s.fail, n.purged = nil, n.purged[1:]
	round(b, "c")
	require.EqualValues(t, 9, n.clean)
}
