package node

import (
	"cmp"
	"syscall"
)

// statfsUnit returns the unit of a file system's block counts. Bsize is the preferred size of a
// transfer, which is 256 times as large on virtiofs.
func statfsUnit(fs *syscall.Statfs_t) float64 { return float64(cmp.Or(fs.Frsize, fs.Bsize)) }
