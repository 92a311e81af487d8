//go:build !linux

package node

import "syscall"

// blockBytes returns the unit of a file system's block counts.
func blockBytes(fs *syscall.Statfs_t) float64 { return float64(fs.Bsize) }
