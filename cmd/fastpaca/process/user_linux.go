package process

import "golang.org/x/sys/unix"

// ownProcFiles gives /proc/self back to a process that has changed its user. The metrics read it.
func ownProcFiles() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 1, 0, 0, 0) }
