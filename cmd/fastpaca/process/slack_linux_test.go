package process

import (
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestRelaxTimers(t *testing.T) {
	runtime.LockOSThread() // so that RelaxTimers runs on another thread
	defer runtime.UnlockOSThread()
	const chosen = 10 * time.Microsecond
	for before, want := range map[time.Duration]time.Duration{kernelSlack: timerSlack, chosen: chosen} {
		_, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(before), 0)
		if errno != 0 { // as with cgo, where nothing may change
			want = currentSlack()
		}
		done := make(chan error)
		go func() { done <- RelaxTimers() }()
		err := <-done
		require.Equal(t, want == kernelSlack, err != nil, "a slack that stays at the default is reported")
		require.Equal(t, want, currentSlack())
	}
}
