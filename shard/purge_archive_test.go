package shard

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

// What began after a purge does not keep it from being settled, however long it takes.
func TestSendingsBeforeAPurgeAreWaitedFor(t *testing.T) {
	n := newEraserRig(t).n
	require.True(t, n.archived.sent(n.archived.newest()))
	before := n.BeginSending()
	purge := n.archived.newest()
	after := n.BeginSending()
	require.False(t, n.archived.sent(purge))
	before()
	require.True(t, n.archived.sent(purge))
	after()
}

func TestOnlyExpiriesWaitForABatchOfTheArchive(t *testing.T) {
	for deadline, want := range map[time.Duration]time.Duration{0: 0, 8 * time.Second: 2 * time.Second, time.Hour: archiveBatchMax} {
		r := newEraserRigOn(t, func(o *Options) { o.EraseDeadline = deadline })
		r.do(encodeTTL("gone", 1))
		r.pass(1100)
		r.do(state.PurgeInArchive(state.EncodePurgeExpired(nil, []byte("gone"))))
		require.Equal(t, want, r.n.PurgesInArchive(r.g.id, 0).BatchEvery)
		r.do(state.PurgeInArchive(state.EncodePurge(nil, []byte(r.stays))))
		due := r.n.PurgesInArchive(r.g.id, 0)
		require.Len(t, due.Purged, 2)
		require.Zero(t, due.BatchEvery)
	}
}
