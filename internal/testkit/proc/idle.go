package proc

import (
	"fmt"
	"os"
	"time"
)

// Idle is the time for which the cores of the machine have been idle, summed over all of them.
func Idle() (time.Duration, error) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	var user, nice, system, idle, ioWait int64
	if _, err := fmt.Sscanf(string(text), "cpu %d %d %d %d %d", &user, &nice, &system, &idle, &ioWait); err != nil {
		return 0, fmt.Errorf("/proc/stat: %w", err)
	}
	return time.Duration(idle+ioWait) * 10 * time.Millisecond, nil
}
