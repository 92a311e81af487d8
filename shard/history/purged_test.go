package history

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/wal/walfs"

	"github.com/stretchr/testify/require"
)

// TestEraseMessages: of some messages only the erased form stays, in this store and in one that
// gets its history from another that has not erased them. All others stay as they are.
func TestEraseMessages(t *testing.T) {
	disk, other := walfs.NewMem(), walfs.NewMem()
	s, to := open(t, Options{FS: disk, Dir: "/h"}), open(t, Options{FS: other, Dir: "/h"})
	m := model{}
	for range 4 {
		require.NoError(t, spill(s, 0, m, 3, 20))
	}
	last := uint64(m["a"])
	seqs := []ring.Range{{From: 1, To: 2}, {From: 9, To: 9}, {From: last, To: last + 5}}
	form := func(seq uint64, _ []byte) []byte { return fmt.Appendf(nil, `{"seq":%d,"erased":true}`, seq) }
	p := &Purged{Form: form, Messages: func(id string) []ring.Range {
		if id == "a" {
			return seqs
		}
		return nil
	}}
	before, err := s.Transfer(0, nil)
	require.NoError(t, err)
	whole, err := io.ReadAll(before)
	require.NoError(t, err)
	require.NoError(t, before.Close())
	delete(m, "a")
	look := func(s *Store) {
		t.Helper()
		check(t, s, 0, m)
		for seq := uint64(1); seq <= last; seq++ {
			want := message("a", int(seq))
			if ring.Overlap(seqs, seq, seq) {
				want = form(seq, nil)
			}
			got, _, err := s.Append(nil, 0, "a", seq, seq, 1<<20)
			require.NoError(t, err)
			require.Equal(t, string(want), string(got))
		}
	}
	require.NoError(t, to.Receive(0, bytes.NewReader(whole), p))
	look(to)

	files := 0
	for more := true; more; files++ {
		more, err = s.Erase(0, p)
		require.NoError(t, err)
	}
	require.Greater(t, files, 2)
	look(s)
	more, err := s.Erase(0, p)
	require.NoError(t, err)
	require.False(t, more, "it is erased once")
	s.Close()
	to.Close()
	s = open(t, Options{FS: disk, Dir: "/h"})
	look(s)
	s.Close()
}
