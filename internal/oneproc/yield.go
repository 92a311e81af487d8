package oneproc

import (
	"runtime"
	"time"
)

// Yielder lets a goroutine that computes for a long time give way to requests. On one processor
// runtime.Gosched is not enough: the scheduler then reads sockets only every 10 ms.
//
// The zero value is ready. It belongs to one goroutine.
type Yielder struct {
	poll           poll
	keepsCoreUntil time.Time
}

// Yield lets other goroutines run, including those whose sockets have become readable, and other
// threads that wait for this core.
func (y *Yielder) Yield() {
	if Here() && y.poll.open() {
		y.poll.wait()
	}
	runtime.Gosched()
	y.shareCore(yieldCore)
}

// shareCore calls yield, unless the work since the last one was shorter than the wait for it. Beside
// a busy process each yield loses a whole time slice, which would starve the computation.
func (y *Yielder) shareCore(yield func()) {
	began := time.Now()
	if began.Before(y.keepsCoreUntil) {
		return
	}
	yield()
	ended := time.Now()
	y.keepsCoreUntil = ended.Add(ended.Sub(began))
}

// Close releases the descriptor that Yield has opened.
func (y *Yielder) Close() { y.poll.close() }
