package standby

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/state"
)

// newestSeqs is an archive without a mark, so that only its messages can show that it is ahead.
type newestSeqs struct {
	*notesAndRows
	newest   map[string]uint64
	compared map[string]int // how often each context was
	outage   error
}

func (a *newestSeqs) Owner(context.Context) (string, error) { return "", a.outage }

func (a *newestSeqs) Newest(_ context.Context, tips []archive.Tip) error {
	for i := range tips {
		id := archive.ContextID(tips[i].Context)
		a.compared[id]++
		tips[i].Seq = a.newest[id]
	}
	return nil
}

func (r *rig) guard(newest map[string]uint64) (*Guard, *newestSeqs) {
	store := &newestSeqs{notesAndRows: &notesAndRows{}, newest: newest, compared: map[string]int{}}
	a := &Archive{Store: store, Named: store, Claim: archive.NewClaim(store, r.node.StoreID, "")}
	return &Guard{Node: r.node, Archive: a, Logf: func(string, ...any) {}}, store
}

// addIdle creates a context with one message, and waits until it is on disk only.
func (r *rig) addIdle(id string) {
	r.add(id, "hello")
	m := r.node.Shard().State(state.Of([]byte(id)))
	require.Eventually(r.t, func() bool {
		idle, _ := m.Parked()
		return int(idle) == m.Len()
	}, time.Minute, 5*time.Millisecond)
}

func TestGuardComparesAgainOnlyAfterAnOutage(t *testing.T) {
	r := newRig(t)
	r.add("chat", "hello")
	guard, store := r.guard(map[string]uint64{"chat": 1})
	for range 3 {
		require.NoError(t, guard.Admit(t.Context()))
	}
	require.Equal(t, 1, store.compared["chat"])

	store.outage = archive.ErrUnavailable
	require.ErrorIs(t, guard.Admit(t.Context()), archive.ErrUnavailable)
	store.outage = nil
	store.newest["chat"] = 2
	require.ErrorIs(t, guard.Admit(t.Context()), archive.ErrReadOnly)
	require.Equal(t, place.ArchiveAhead, r.node.Recovery().Standby)
}

func TestGuardSkipsOnlyCorruptContexts(t *testing.T) {
	path := t.TempDir()
	r := openRig(t, path, 50*time.Millisecond)
	r.addIdle("corrupt")
	files, err := filepath.Glob(filepath.Join(datadir.IdleDir(path), "*"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	require.NoError(t, os.Truncate(files[0], 0))
	r.addIdle("intact")

	// The first attempt finds the corruption, which the node lists a little later.
	guard, _ := r.guard(map[string]uint64{"corrupt": 2, "intact": 1})
	require.Eventually(t, func() bool { return guard.Admit(t.Context()) == nil }, time.Minute, 5*time.Millisecond)

	guard, _ = r.guard(map[string]uint64{"corrupt": 2, "intact": 2})
	require.ErrorIs(t, guard.Admit(t.Context()), archive.ErrReadOnly)
	require.Equal(t, place.ArchiveAhead, r.node.Recovery().Standby)
}
