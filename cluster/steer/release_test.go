package steer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster/place"
)

func TestReleaseSteps(t *testing.T) {
	n, _ := fourthNode(place.Active, nil)
	r := Release{Delay: time.Minute, Timeout: 2 * time.Minute}
	require.Equal(t, NotBegun, r.Requested(0, n), "a request that arrives after the undrain")

	n.Map.Node(n.ID).State = place.Draining
	require.Equal(t, AwaitBalancers, r.Requested(time.Minute, n))
	require.Equal(t, AwaitBalancers, r.Requested(2*time.Minute-1, n))
	require.Equal(t, AwaitRequests, r.Requested(2*time.Minute, n))
	require.Equal(t, Released, r.Requested(4*time.Minute, n))
	require.False(t, r.Canceled(n))

	// It has missed an undrain and another drain, between which it got a replica.
	n.Map.Replicas[0] = []uint64{1, 2, n.ID}
	require.True(t, r.Canceled(n))
	require.Equal(t, NotBegun, r.Requested(5*time.Minute, n))
}

func TestASilentNodeDelaysItsRemovalOnlyWhileItRuns(t *testing.T) {
	n, _ := fourthNode(place.Draining, nil)
	var c Coordinator
	require.False(t, c.MayRemove(0, n, n.ID, NotBegun))
	require.False(t, c.MayRemove(releaseLag, n, n.ID, AwaitRequests))
	require.False(t, c.MayRemove(2*releaseLag, n, n.ID, NotBegun), "one lost response cuts no reply")
	require.True(t, c.MayRemove(3*releaseLag, n, n.ID, NotBegun))

	n.Live = func(uint64) bool { return false }
	require.True(t, new(Coordinator).MayRemove(0, n, n.ID, NotBegun))
}
