//go:build !linux

package node

import "syscall"

// statfsUnit returns the unit of a file system's block counts.
func statfsUnit(fs *syscall.Statfs_t) float64 { return float64(fs.Bsize) }
