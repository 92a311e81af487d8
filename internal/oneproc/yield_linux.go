package oneproc

import "syscall"

// yieldCore lets threads run that the kernel has queued behind this one. They would otherwise wait
// for the end of its time slice, which takes several milliseconds.
func yieldCore() {
	_, _, _ = syscall.RawSyscall(syscall.SYS_SCHED_YIELD, 0, 0, 0) // it cannot fail
}
