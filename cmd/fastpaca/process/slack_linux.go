package process

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// kernelSlack is the default of Linux. Any other value is the operator's choice.
	kernelSlack = 50 * time.Microsecond
	// timerSlack is how late a thread's sleep may end. With more, a goroutine that blocks in a system
	// call keeps its processor for so long that tail latency grows.
	timerSlack = 300 * time.Microsecond
)

// RelaxTimers raises the timer slack of all threads, which later ones inherit. Go's monitor thread
// sleeps for 20 us at a time while a request is served, and then wakes far less often. Changing that
// thread alone would need CAP_SYS_NICE. Go's own timers can be a millisecond late anyway.
// It fails with cgo and in some sandboxes, which only costs CPU time.
func RelaxTimers() error {
	if currentSlack() != kernelSlack {
		return nil
	}
	_, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// currentSlack returns the timer slack of this thread, or 0 if it is unknown.
func currentSlack() time.Duration {
	slack, _ := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	return time.Duration(slack)
}
