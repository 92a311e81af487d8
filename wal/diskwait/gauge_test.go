package diskwait

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/wal/walfs"
)

func TestReadings(t *testing.T) {
	var g Gauge
	pass := func(d time.Duration) {
		for range d / Interval {
			g.Sample()
		}
	}
	for range 100 { // the disk is always busy, or the process pauses in each operation
		op := g.Begin()
		pass(Interval)
		op.End()
	}
	require.Equal(t, Reading{Known: true}, g.Read())
	pass(Window)
	require.Zero(t, g.Read())

	first := g.Begin()
	pass(time.Second)
	second := g.Begin()
	g.Begin().End()
	pass(Interval)
	require.Equal(t, Reading{Known: true, Current: time.Second, Longest: time.Second, SlowFor: time.Second}, g.Read())
	first.End()
	pass(time.Minute)
	require.Equal(t, Reading{Known: true, Current: time.Minute, Longest: time.Minute, SlowFor: Window}, g.Read())
	second.End()
	pass(Window)
	require.Zero(t, g.Read())
}

func TestReadsOfRealFiles(t *testing.T) {
	for _, size := range []int{0, 100, 2*readMax + 5} {
		path := filepath.Join(t.TempDir(), "file")
		want := bytes.Repeat([]byte("abc"), size)[:size]
		require.NoError(t, os.WriteFile(path, want, 0o600))
		require.NoError(t, walfs.Probe(walfs.OS(), path))

		f, err := TimeReads(walfs.OS(), new(Gauge)).Open(path)
		require.NoError(t, err)
		got := make([]byte, size+1)
		n, err := f.ReadAt(got, 0)
		require.Equal(t, io.EOF, err)
		require.True(t, bytes.Equal(want, got[:n]))
		require.NoError(t, f.Close())
	}
}
