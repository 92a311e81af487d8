//go:build !race

package ring

import (
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/ringtest"
	"github.com/stretchr/testify/require"
)

func allocs(t *testing.T, what string, f func()) {
	t.Helper()
	require.Zero(t, testing.AllocsPerRun(200, f), what)
}

func TestReadsDoNotAllocate(t *testing.T) {
	var l Log[ext]
	fill(&l, 5000, 300, 10)
	var v View[ext]
	l.View(&v)
	buf := make([]byte, 0, 64<<10)

	allocs(t, "View and 50 messages", func() {
		l.View(&v)
		buf = v.AppendMessages(buf[:0], v.Last-49, v.Last)
	})
	require.NoError(t, ringtest.CheckMessages(buf, 4951, 5000))
	allocs(t, "Message, Slot, Cum, AfterVersion", func() {
		v.Message(77)
		v.Slot(4000)
		v.Cum(1234)
		v.AfterVersion(3333)
		v.MessagesLen(10, 20)
	})
	allocs(t, "a span", func() { lastN(&v, 2000, 100) })
}

// An append in steady state, with eviction: pages are the only allocation.
func TestAppendDoesNotAllocate(t *testing.T) {
	var l Log[ext]
	fill(&l, 20_000, 300, 10)
	var v View[ext]
	version := uint64(20_000)
	msg := ringtest.Numbered(nil, 1, 200)
	e := &ext{}
	w := Window{LiveFrom: 1, Used: l.Cum()}
	allocs(t, "append", func() { // 200 times 240 bytes: no more than one page
		version++
		b := append(l.Reserve(len(msg)), msg...)
		l.Commit(len(b), 0, Meta{Tokens: 10, Version: version})
		l.Pending(&v)
		w = lastN(&v, w.LiveFrom, 100)
		l.SealVersion(w.LiveFrom, w.Used, true)
		l.Publish(Header{Version: version, LiveFrom: w.LiveFrom, Used: w.Used}, e)
	})
}
