package shard

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

func TestAgeOfTheOldestErasure(t *testing.T) {
	r := newEraserRig(t)
	age := func() time.Duration {
		var s Stats
		r.n.Stats(&s)
		return s.OldestErasure
	}
	require.Zero(t, age())
	r.do(state.EncodePurgeMessages(nil, []byte(r.stays), 0, [16]byte{}, []ring.Range{{From: 1, To: 1}}))
	first := r.g.applied
	r.pass(2000)
	r.do(state.EncodePurge(nil, []byte("gone")))
	r.pass(1000)
	require.Equal(t, 3*time.Second, age())
	r.do(state.EncodeErased(nil, first, nil))
	require.Equal(t, time.Second, age())
	r.do(state.EncodeErased(nil, r.g.applied, nil))
	require.Zero(t, age())
}
