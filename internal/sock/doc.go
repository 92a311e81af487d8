// Package sock reads and writes non-blocking sockets without waiting, and watches many at once.
//
// The caller waits for a socket to be ready with the runtime's poller or with a Set: the functions
// are for the callbacks of a syscall.RawConn.
package sock
