//go:build !linux

package process

import "github.com/fastpaca/context-store/internal/macos"

// MemoryTotal is the memory of a Mac. On other systems it is 0, for unknown.
func MemoryTotal() int64 { return macos.MemoryBytes() }
