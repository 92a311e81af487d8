package store

import (
	"errors"

	"github.com/fastpaca/context-store/shard"
)

// ErrSlowDisk says that a read of messages was abandoned, because the shard has moved away from a slow
// disk. Unlike ErrNotLeader, it may follow a write of the same operation.
var ErrSlowDisk = ErrUnavailable.New("the disk of this node is slow, and another node has taken over; retry shortly")

// ExplainLoad turns the error of a large message that could not be loaded into one for the client. It
// returns any other error as it is.
func (op *Op) ExplainLoad(err error) error { return explainLoad(err, op.Follower) }

func explainLoad(err error, follower bool) error {
	if err == nil {
		return nil
	}
	code, ok := shard.LoadFailure(err)
	switch {
	case !ok:
		return err
	case follower:
		return ErrNotLeader // the leader may have it
	case errors.Is(err, shard.ErrAbandoned):
		return ErrSlowDisk
	}
	return Outcome(code)
}
