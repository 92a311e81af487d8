package state

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/wal/walfs"
)

type discardedRecords struct{}

func (discardedRecords) Add(history.Ref, []byte) error { return nil }
func (discardedRecords) Has(history.Ref) bool          { return false }

// TestPurgeUnreadAgreesWithReplicas applies the purge of a corrupt context to a replica that has
// only its stub, and to one that has it in memory.
func TestPurgeUnreadAgreesWithReplicas(t *testing.T) {
	id, index := []byte("c"), uint64(0)
	apply := func(cmd []byte, replicas ...*Machine) Code {
		var res Result
		index++
		StampTime(cmd, 1_800_000_000_000+int64(index))
		for _, m := range replicas {
			require.NoError(t, m.Apply(index, cmd, &res))
		}
		return res.Code
	}
	snapshot := func(m *Machine, cold ColdWriter) []byte {
		var b bytes.Buffer
		m.BeginSnapshot(index, 1)
		c := m.CaptureSome(100)
		c.MoveIdleTo(cold)
		_, err := c.WriteTo(&b)
		require.NoError(t, err)
		return b.Bytes()
	}
	put := func() []byte {
		return EncodePut(nil, &Put{ID: id, HasMetadata: true, Metadata: []byte(`{"user":"u1"}`), HasTTL: true, TTLSeconds: 60})
	}
	intact := NewMachine(Of(id))
	apply(EncodeRaiseRules(nil, RulesKeep), intact)
	apply(put(), intact)
	apply(EncodePurge(nil, id), intact) // so that the next one has a birth
	apply(put(), intact)
	_, ok := intact.PurgeUnread(EncodePurge(nil, id))
	require.False(t, ok, "an older replica would stop at the command")
	for range 2 * activeShare { // after which the context counts as idle
		apply(EncodeRaiseRules(nil, RulesTally), intact)
	}

	path, data := filepath.Join(t.TempDir(), "snapshot"), snapshot(intact, discardedRecords{})
	require.NoError(t, os.WriteFile(path, data, 0o600))
	file, err := walfs.OS().Open(path)
	require.NoError(t, err)
	corrupt, _, err := OpenSnapshot(NewRecordFile(file, path), int64(len(data)), false)
	require.NoError(t, err)
	defer corrupt.Drop()
	corrupt.ReadColdWith(func([]byte, history.Ref) ([]byte, error) { return nil, fmt.Errorf("%w: checksum", ErrCorrupt) })
	_, err = corrupt.Find(id)
	require.ErrorIs(t, err, ErrCorrupt)

	_, ok = corrupt.PurgeUnread(GuardPurge(EncodePurge(nil, id), 0))
	require.False(t, ok, "the stub has no version")
	_, ok = corrupt.PurgeUnread(agedPurge("c", 1_900_000_000_000))
	require.False(t, ok, "the stub has no renewals")
	ofU1 := NewMatch(7, AnyStatus, []Pair{{[]byte("user"), []byte("u1")}})
	purge, ok := corrupt.PurgeUnread(MatchPurge(EncodePurge(nil, id), ofU1))
	require.True(t, ok)
	forOwner, _ := corrupt.PurgeUnread(RequireOwner(MatchPurge(EncodePurge(nil, id), ofU1), ofU1))
	require.Equal(t, purge, forOwner)
	require.Equal(t, CodeOK, apply(purge, intact, corrupt))
	var indexed pairMatch
	corrupt.catalog.pairs.find(pairHash([]byte("user"), []byte("u1")), &indexed)
	indexed.each(func(place uint32) { t.Error("the catalog still has the metadata of place", place) })
	require.Equal(t, CodeOK, apply(put(), intact, corrupt))
	require.Equal(t, CodeNotFound, apply(purge, intact, corrupt), "it is not meant for the successor")
	require.Equal(t, snapshot(intact, nil), snapshot(corrupt, nil))
}
