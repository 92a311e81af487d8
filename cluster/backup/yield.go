package backup

import (
	"sync"
	"time"
)

const (
	// yieldFactor is how many times its own duration a read of a backup pauses for the writes of
	// clients. The command compresses and syncs what it gets, often on the same machine, so the
	// pauses slow that down too.
	yieldFactor = 4
	// busyFor is how long after a write reads still pause.
	busyFor = 50 * time.Millisecond
	// yieldMax bounds the pause that one read adds. A longer read has mostly waited, for example
	// for an election.
	yieldMax = 250 * time.Millisecond
	// yieldQueueMax bounds the wait of a read, however many backups run.
	yieldQueueMax = workers * yieldMax
)

// yielder spaces out the reads of backups while clients write. An idle store is read at full speed,
// and one with few writes almost so. The zero value is ready.
type yielder struct {
	mu      sync.Mutex
	started bool
	applied uint64    // entries that the node had applied after the previous read
	written time.Time // when applied was last seen to change
	until   time.Time // end of the last pause
}

// pause returns how long to hold back the response to a read that ended at now. applied counts the
// node's log entries. The pauses of concurrent reads follow each other, or the other workers would
// fill each one.
func (y *yielder) pause(now time.Time, took time.Duration, applied uint64) time.Duration {
	y.mu.Lock()
	defer y.mu.Unlock()
	if y.started && applied != y.applied {
		y.written = now
	}
	y.started, y.applied = true, applied
	if now.Sub(y.written) >= busyFor {
		return 0
	}
	wait := max(y.until.Sub(now), 0)
	wait = min(wait+min(yieldFactor*took, yieldMax), yieldQueueMax)
	y.until = now.Add(wait)
	return wait
}
