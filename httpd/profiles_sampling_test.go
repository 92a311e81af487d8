package httpd

import (
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func contendForALock() {
	var mu sync.Mutex
	var all sync.WaitGroup
	for range 10 {
		all.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			time.Sleep(100 * time.Microsecond)
		})
	}
	all.Wait()
}

func TestContentionProfilesHaveSamplesWhileRequested(t *testing.T) {
	g := newRig(t)
	for _, name := range []string{"block", "mutex"} {
		conn := g.dial()
		_, err := io.WriteString(conn, g.request("GET", profilesPath+name+"?seconds=60", ""))
		require.NoError(t, err)
		hasSamples := func() bool {
			g.do("GET", profilesPath+name, "") // its end must not end the sampling for the other request
			contendForALock()
			return strings.Contains(g.do("GET", profilesPath+name+"?debug=1", "").body, "contendForALock")
		}
		require.Eventually(t, hasSamples, 30*time.Second, 10*time.Millisecond, name)
		require.NoError(t, conn.Close())
	}
	isOff := func() bool { return runtime.SetMutexProfileFraction(-1) == 0 }
	require.Eventually(t, isOff, 30*time.Second, 10*time.Millisecond)
}
