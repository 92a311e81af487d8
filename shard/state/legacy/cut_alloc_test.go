//go:build !race

package legacy

import (
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/ringtest"
	"github.com/fastpaca/context-store/ring"
	"github.com/stretchr/testify/require"
)

func noAllocs(t *testing.T, what string, f func()) {
	t.Helper()
	require.Zero(t, testing.AllocsPerRun(200, f), what)
}

// addParts appends one version, with a message of 10 tokens for each list of parts.
func addParts(l *ring.Log[ext], msgs ...[]ring.Part) {
	version := nextVersion(l)
	for _, parts := range msgs {
		l.Append(ringtest.Numbered(nil, l.Last()+1, 60), item{parts: parts}.aux(), ring.Meta{Tokens: 10, Version: version})
	}
	l.SealVersion(1, 0, false)
	l.Publish(ring.Header{Version: version, LiveFrom: 1}, nil)
}

func TestCutsDoNotAllocate(t *testing.T) {
	var l ring.Log[ext]
	for range 5000 {
		addParts(&l, nil)
	}
	var v ring.View[ext]
	l.View(&v)
	plain := ring.Window{LiveFrom: 2000, Used: v.Cum(v.Last) - v.Cum(1999)}
	noAllocs(t, "CutNewest without head", func() { CutNewest(&v, plain, 100) })
	noAllocs(t, "Extend and CutNewest", func() { CutNewest(&v, Extend(&v, plain, v.Last), 100) })
}

func TestToolWindowsDoNotAllocate(t *testing.T) {
	var l ring.Log[ext]
	for range 300 {
		addParts(&l, nil, []ring.Part{{Kind: ring.PartCall, ID: l.Last() + 1}}, []ring.Part{{Kind: ring.PartResult, ID: l.Last() + 1}})
	}
	var v ring.View[ext]
	l.View(&v)
	w := ring.Window{LiveFrom: 1, Used: v.Cum(v.Last)}
	cut := CutNewest(&v, w, 10)
	require.True(t, cut.Head.CutCalls)
	noAllocs(t, "Extend after a cut call", func() { Extend(&v, cut, v.Last-2) })
}
