//go:build !linux || race

package sock

import "syscall"

// These are ordinary calls. They tell the race detector that bytes are written before they are read.

func quietRead(fd int, b []byte) (int, error) { return syscall.Read(fd, b) }

func quietWrite(fd int, b []byte) (int, error) { return syscall.Write(fd, b) }
