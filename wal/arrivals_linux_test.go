package wal

import (
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/fastpaca/context-store/wal/walfs"

	"github.com/stretchr/testify/require"
)

// TestWhatHasComeInIsInTheSync: on one processor, what somebody will submit who has only to read it from a descriptor goes into
// the sync of what is submitted already.
func TestWhatHasComeInIsInTheSync(t *testing.T) {
	before := runtime.GOMAXPROCS(1)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
	o := testOptions(walfs.NewMem(), 2)
	began := time.Now()
	o.Now = func() time.Time { return began } // on a busy machine, gathering would run out of time
	w, err := Open(o, nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	in, out, err := os.Pipe()
	require.NoError(t, err)

	done := make(chan struct{}, 2)
	var batches [2]*Batch
	for i := range batches {
		batches[i] = NewBatch(func(*Batch) { done <- struct{}{} })
	}
	submit := func(group uint32, index uint64) {
		b := batches[group]
		b.Reset()
		b.Entry(group, 0, Entry{Index: index, Term: 1, Data: []byte("entry")})
		w.Submit(b)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		var b [1]byte
		for index := uint64(1); ; index++ {
			if _, err := in.Read(b[:]); err != nil {
				return
			}
			submit(1, index)
		}
	}()
	// On a busy machine, the runtime may preempt a goroutine in the middle of a round. The count
	// then begins again. Without gathering, no round shares a sync.
	const wanted, roundsMax = 100, 5000
	inARow := 0
	for index := uint64(1); index <= roundsMax && inARow < wanted; index++ {
		for range 4 {
			runtime.Gosched() // the reader waits
		}
		syncs := w.count.syncs.Load()
		_, err = out.Write([]byte{1})
		require.NoError(t, err)
		submit(0, index)
		<-done
		<-done
		if w.count.syncs.Load() == syncs+1 {
			inARow++
		} else {
			inARow = 0
		}
	}
	require.Equal(t, wanted, inARow, "rounds in a row with both in one sync")
	require.NoError(t, out.Close())
	<-ended
	require.NoError(t, in.Close())
}
