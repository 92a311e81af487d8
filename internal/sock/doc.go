// Package sock reads and writes non-blocking sockets without waiting, and watches many at once.
//
// The caller waits for a socket to be ready with the runtime's poller or with a Set: the functions
// are for the callbacks of a syscall.RawConn.
//
// # Quiet calls
//
// An ordinary system call tells the scheduler that it may block. In a process that was idle, this
// wakes the runtime's monitor thread, which then polls every 20 us. A node that relays replies is
// idle before most tokens, so it reads and writes them with quiet calls, which bypass the scheduler.
//
// The monitor also preempts long computations, and without an ordinary call it sleeps until the next
// timer, such as the shards' tick. So requests, which may start long work, are never read quietly.
package sock
