//go:build !darwin

package macos

// MemoryBytes returns 0, for unknown.
func MemoryBytes() int64 { return 0 }

// SuspendedMs returns 0, for unknown.
func SuspendedMs() int64 { return 0 }
