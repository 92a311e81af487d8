//go:build !linux

package shard

import "github.com/fastpaca/context-store/internal/macos"

// suspendedMs is known on a Mac. On other systems, the clock is doubted for a while after a suspension.
func suspendedMs() int64 { return macos.SuspendedMs() }
