package oneproc

import "runtime"

// Yielder lets a goroutine that computes for a long time give way to requests. On one processor
// runtime.Gosched is not enough: the scheduler then reads sockets only every 10 ms.
//
// The zero value is ready. It belongs to one goroutine.
type Yielder struct{ poll poll }

// Yield lets other goroutines run, including those whose sockets have become readable, and other
// threads that wait for this core.
func (y *Yielder) Yield() {
	if Here() && y.poll.open() {
		y.poll.wait()
	}
	runtime.Gosched()
	yieldCore()
}

// Close releases the descriptor that Yield has opened.
func (y *Yielder) Close() { y.poll.close() }
