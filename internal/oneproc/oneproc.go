// Package oneproc holds the code that runs only in a process with one processor (GOMAXPROCS=1), as
// a node has where several share a machine.
//
// Go's scheduler expects that another processor is there to poll the network and to take over while
// a goroutine is in a system call. With one processor both cost as much as the work itself:
//
//	Arrivals  lets the log's writer wait for the requests that lie in sockets (arrivals.go)
//	Disk      keeps the processor while a short sync runs (disk_linux.go)
//	Yielder   lets a long computation give way to those requests (yield.go)
//
// They ask Here each time they are used, and take the ordinary path if it says no.
package oneproc

import "runtime"

// Here says whether this process has one processor now.
func Here() bool { return runtime.GOMAXPROCS(0) == 1 }
