//go:build !race

package legacy

import (
	"testing"

	"github.com/fastpaca/context-store/internal/ringtest"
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

func TestPlansDoNotAllocate(t *testing.T) {
	var l ring.Log[ext]
	for range 5000 {
		addParts(&l, nil)
	}
	var v ring.View[ext]
	l.View(&v)
	buf := make([]byte, 0, 64<<10)
	plain := ring.Window{LiveFrom: 2000, Used: v.Cum(v.Last) - v.Cum(1999)}
	summary := Replace(&v, plain, []ring.HeadMsg{{Tokens: 5, JSON: []byte("{}")}, {Tokens: 5, JSON: []byte("{}")}})
	noAllocs(t, "Fit, Append and Segments", func() {
		l.View(&v)
		for _, w := range []ring.Window{plain, summary} {
			for _, ceiling := range []uint64{0, 7, 505, 1 << 40} {
				p := Fit(&v, w, min(ceiling, w.Used))
				if p.Messages < 100 {
					buf = p.Append(buf[:0])
				}
				if p.Len() > 0 && len(p.Segments()) == 0 {
					panic("no segments")
				}
			}
		}
	})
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
	buf := make([]byte, 0, 64<<10)
	// Up to 32 calls in what is served.
	noAllocs(t, "Fit with tool messages", func() {
		for ceiling := uint64(850); ceiling < 880; ceiling += 10 { // each place of an exchange
			p := Fit(&v, w, ceiling)
			buf = p.Append(buf[:0])
		}
	})
	cut := CutNewest(&v, w, 10)
	require.True(t, cut.Head.CutCalls)
	noAllocs(t, "Extend after a cut call", func() { Extend(&v, cut, v.Last-2) })
}
