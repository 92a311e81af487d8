package macos

import "golang.org/x/sys/unix"

// MemoryBytes returns the machine's physical memory, or 0 if that is unknown.
func MemoryBytes() int64 {
	bytes, err := unix.SysctlUint64("hw.memsize")
	if err != nil {
		return 0
	}
	return int64(bytes)
}

// SuspendedMs returns how long the machine has slept since its start, or 0 if that is unknown. The
// two clocks differ only in that the second stops during sleep.
func SuspendedMs() int64 {
	var total, awake unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &total); err != nil {
		return 0
	}
	if err := unix.ClockGettime(unix.CLOCK_UPTIME_RAW, &awake); err != nil {
		return 0
	}
	return (total.Nano() - awake.Nano()) / 1e6
}
