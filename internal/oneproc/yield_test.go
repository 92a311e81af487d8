package oneproc

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAYielderWorksAsLongAsItHasWaited(t *testing.T) {
	const step = 100 * time.Microsecond
	for wait, want := range map[time.Duration]int{0: 120, step / 2: 120, 30 * step: 4} {
		synctest.Test(t, func(t *testing.T) {
			var y Yielder
			yields := 0
			for range 120 {
				time.Sleep(step)
				y.shareCore(func() {
					yields++
					time.Sleep(wait)
				})
			}
			require.Equal(t, want, yields, "each waits %v", wait)
		})
	}
}
