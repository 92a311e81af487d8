package history

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/diskfind"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/wal/walfs"

	"github.com/stretchr/testify/require"
)

const idleTestDir = "/idle"

func openIdle(t testing.TB, disk walfs.FS) *Idle {
	t.Helper()
	s, err := Open(Options{FS: disk, Dir: "/history", Shards: 2})
	require.NoError(t, err)
	d, err := s.OpenIdle(idleTestDir, nil)
	require.NoError(t, err)
	return d
}

// recordOf is the record that tests store under ref: 3 KB that compress little, and 2.5 parts for
// ordinal 1000.
func recordOf(ref Ref) []byte {
	size := 3000
	if ref.Ordinal == 1000 {
		size = partBytes * 5 / 2
	}
	b, rng := []byte(markOf(ref)), rand.New(rand.NewPCG(uint64(ref.Ordinal), ref.Sum))
	for len(b) < size {
		b = fmt.Appendf(b, "%x ", rng.Uint64())
	}
	return b
}

func markOf(ref Ref) string { return fmt.Sprintf("<%d/%d>", ref.Ordinal, ref.Sum) }

func addRecords(d *Idle, refs ...Ref) error {
	w := d.Writer(0)
	defer w.Abort()
	for _, ref := range SortRefs(slices.Clone(refs)) {
		if err := w.Add(ref, recordOf(ref)); err != nil {
			return err
		}
	}
	return w.Commit()
}

func someRefs(from, to uint32, sum uint64) (refs Refs) {
	for ordinal := from; ordinal < to; ordinal++ {
		refs = append(refs, Ref{ordinal, sum})
	}
	return refs
}

func requireRecords(t *testing.T, d *Idle, refs Refs) {
	t.Helper()
	require.Empty(t, d.Missing(0, refs))
	for _, ref := range refs {
		got, err := d.Read([]byte("x"), 0, ref)
		require.NoError(t, err)
		require.True(t, bytes.Equal(recordOf(ref), got[1:]), "%v", ref)
	}
}

func readAll(t testing.TB, disk walfs.FS, path string) []byte {
	t.Helper()
	f, err := disk.Open(path)
	require.NoError(t, err)
	size, err := f.Size()
	require.NoError(t, err)
	b, err := io.ReadAll(io.NewSectionReader(f, 0, size))
	require.NoError(t, err)
	return b
}

// idleText is all text in the files, decompressed.
func idleText(t *testing.T, disk walfs.FS) (text []byte) {
	t.Helper()
	names, err := disk.List(idleTestDir)
	require.NoError(t, err)
	for _, name := range names {
		raw, err := diskfind.Behind(suffix, readAll(t, disk, filepath.Join(idleTestDir, name)))
		require.NoError(t, err)
		text = append(text, raw...)
	}
	return text
}

func compactAll(d *Idle, live Refs) error {
	for {
		if worked, _, err := d.Judge(0, live).Compact(d.store.opt.FS, confirmAll); !worked || err != nil {
			return err
		}
	}
}

func TestIdleRecordsSurviveARestart(t *testing.T) {
	suite.Sequential(t)
	disk := walfs.NewMem()
	refs := append(someRefs(0, 500, 7), Ref{1000, 1}) // several index pages; three parts
	require.NoError(t, addRecords(openIdle(t, disk), refs...))
	d := openIdle(t, disk.Crash(rand.New(rand.NewPCG(1, 1)), walfs.CrashOptions{}))
	requireRecords(t, d, refs)
	require.Equal(t, refs, d.Held(0))
	_, err := d.Read(nil, 0, Ref{3, 8})
	require.ErrorContains(t, err, "missing from "+idleTestDir)
	require.NoError(t, d.Forget(0))
	require.True(t, d.Empty(0))
	require.Zero(t, d.Stats().Bytes)
}

// TestFailedWriterLeavesNothing: the disk is full after several files of one snapshot.
func TestFailedWriterLeavesNothing(t *testing.T) {
	mem, room := walfs.NewMem(), 3
	d := openIdle(t, walfs.NewFaulty(mem, func(c walfs.Call) (f walfs.Fault) {
		if c.Op == walfs.OpCreate {
			if room--; room < 0 {
				f.Err = syscall.ENOSPC
			}
		}
		return f
	}))
	d.fileBytes = 10_000
	refs := someRefs(0, 50, 1)
	require.ErrorIs(t, addRecords(d, refs...), syscall.ENOSPC)
	require.True(t, d.Empty(0))
	require.Empty(t, idleText(t, mem))
	room = 100
	require.NoError(t, addRecords(d, refs...))
	require.Greater(t, d.Stats().Files, int64(3))
	requireRecords(t, d, refs)
}

// TestCompactionIsBounded: contexts come, change and go. Files, space and rewriting stay in
// proportion to what is live and what was written.
func TestCompactionIsBounded(t *testing.T) {
	suite.Sequential(t)
	d, rng := openIdle(t, walfs.NewMem()), rand.New(rand.NewPCG(2, 2))
	current := map[uint32]Ref{}
	var live Refs
	for round := range uint32(300) {
		batch := someRefs(3*round, 3*round+3, 1)
		batch = append(batch, Ref{rng.Uint32N(3*round + 1), uint64(round) + 2})
		require.NoError(t, addRecords(d, batch...))
		for _, ref := range batch {
			current[ref.Ordinal] = ref
		}
		delete(current, rng.Uint32N(3*round+1))
		live = live[:0]
		for _, ref := range current {
			live = append(live, ref)
		}
		live = SortRefs(live)
		require.NoError(t, compactAll(d, live))
		require.LessOrEqual(t, d.Stats().Files, int64(sizeClasses*compactFanIn))
	}
	requireRecords(t, d, live)
	st := d.Stats()
	require.Less(t, st.Bytes, int64(2*len(live))*int64(st.WrittenBytes)/1200)
	require.Less(t, st.CompactedBytes, 2*st.WrittenBytes)
	require.NoError(t, compactAll(d, nil))
	require.True(t, d.Empty(0))
}

// TestErasuresReturnSpace: records are erased one by one, which is the worst case for rewriting.
func TestErasuresReturnSpace(t *testing.T) {
	const records = 60
	d, live := openIdle(t, walfs.NewMem()), someRefs(0, records, 1)
	require.NoError(t, addRecords(d, live...))
	full := d.Stats().Bytes
	require.False(t, d.Judge(0, live[:records*6/10]).CompactionDue(), "other garbage waits until it is half of a file")
	rng := rand.New(rand.NewPCG(4, 4))
	for len(live) > 5 {
		gone := rng.IntN(len(live))
		live = slices.Delete(live, gone, gone+1)
		require.NoError(t, d.Judge(0, live).Erase(confirmAll))
		require.NoError(t, compactAll(d, live))
		liveBytes := full * int64(len(live)) / records
		require.Less(t, d.Stats().Bytes, liveBytes*155/100)
		require.Less(t, int64(d.Stats().CompactedBytes), (full-liveBytes)*205/100)
	}
	requireRecords(t, d, live)
}

// TestEraseWritesWhatItRemoves, and needs no new file.
func TestEraseWritesWhatItRemoves(t *testing.T) {
	mem, written := walfs.NewMem(), 0
	all := someRefs(0, 200, 1)
	require.NoError(t, addRecords(openIdle(t, mem), all...))
	disk := walfs.NewFaulty(mem, func(c walfs.Call) walfs.Fault {
		require.NotEqual(t, walfs.OpCreate, c.Op)
		if c.Op == walfs.OpWrite {
			written += c.Len
		}
		return walfs.Fault{}
	})
	live := slices.Delete(slices.Clone(all), 77, 78)
	require.Contains(t, string(idleText(t, mem)), markOf(all[77]))
	for range 2 { // the next life writes nothing
		require.NoError(t, openIdle(t, disk).Judge(0, live).Erase(confirmAll))
		require.InDelta(t, 2500, written, 1000)
	}
	after := mem.Crash(rand.New(rand.NewPCG(1, 1)), walfs.CrashOptions{})
	require.NotContains(t, string(idleText(t, after)), markOf(all[77]))
	requireRecords(t, openIdle(t, after), live)
}

// TestLargeErasureRemovesFiles instead of overwriting them, unless the disk has no room for their live records.
func TestLargeErasureRemovesFiles(t *testing.T) {
	photo := make([]byte, 17<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(photo) // never fails
	live, dead := Ref{1, 1}, Ref{2, 1}
	copy(photo, markOf(dead))
	for _, isFull := range []bool{false, true} {
		mem := walfs.NewMem()
		w := openIdle(t, mem).Writer(0)
		require.NoError(t, w.Add(live, recordOf(live)))
		require.NoError(t, w.Add(dead, photo))
		require.NoError(t, w.Commit())
		require.True(t, bytes.Contains(idleText(t, mem), []byte(markOf(dead))))
		d := openIdle(t, walfs.NewFaulty(mem, func(c walfs.Call) walfs.Fault {
			if isFull && c.Op == walfs.OpCreate {
				return walfs.Fault{Err: syscall.ENOSPC}
			}
			return walfs.Fault{}
		}))
		require.NoError(t, d.Judge(0, Refs{live}).Erase(confirmAll))
		require.Equal(t, isFull, d.Stats().ErasedBytes > 0)
		after := mem.Crash(rand.New(rand.NewPCG(1, 1)), walfs.CrashOptions{})
		require.False(t, bytes.Contains(idleText(t, after), []byte(markOf(dead))))
		requireRecords(t, openIdle(t, after), Refs{live})
	}
}

// TestErasedRecordComesBack: a record is erased as garbage, and later stored again. After a restart
// the indexes list both, and neither compaction nor erasure may prefer the zeros.
func TestErasedRecordComesBack(t *testing.T) {
	disk := walfs.NewMem()
	d, stay, back := openIdle(t, disk), someRefs(0, 9, 1), Ref{9, 1}
	require.NoError(t, addRecords(d, append(slices.Clone(stay), back)...))
	require.NoError(t, d.Judge(0, stay).Erase(confirmAll))
	require.NotContains(t, d.Held(0), back)
	require.NoError(t, addRecords(d, append(someRefs(20, 30, 1), back)...)) // mostly garbage
	d, live := openIdle(t, disk), append(stay, back)
	require.NoError(t, d.Judge(0, live).Erase(confirmAll))
	require.NoError(t, compactAll(d, live))
	requireRecords(t, openIdle(t, disk), live)
}

// TestCrashAtEveryFileOperation of writing, erasing and compacting loses no live record, and the
// next life finishes the erasure.
func TestCrashAtEveryFileOperation(t *testing.T) {
	suite.Sequential(t)
	mem, rng := walfs.NewMem(), rand.New(rand.NewPCG(3, 3))
	live := append(someRefs(0, 4, 1), someRefs(20, 38, 1)...)
	require.NoError(t, addRecords(openIdle(t, mem), someRefs(0, 20, 1)...))
	require.NoError(t, addRecords(openIdle(t, mem), someRefs(20, 40, 1)...))
	var crashed []*walfs.Mem
	d := openIdle(t, walfs.NewFaulty(mem, func(c walfs.Call) walfs.Fault {
		if c.Op.Changes() {
			crashed = append(crashed, mem.Crash(rng, walfs.CrashOptions{Keep: 50, Tear: 50}))
		}
		return walfs.Fault{}
	}))
	require.NoError(t, addRecords(d, someRefs(50, 55, 1)...))
	require.NoError(t, d.Judge(0, live).Erase(confirmAll))
	require.NoError(t, compactAll(d, live))
	require.Greater(t, len(crashed), 30)
	for _, disk := range crashed {
		d := openIdle(t, disk)
		requireRecords(t, d, live)
		require.NoError(t, d.Judge(0, live).Erase(confirmAll))
		require.Equal(t, len(live), bytes.Count(idleText(t, disk), []byte("/1>"))-duplicates(d, live))
		require.NoError(t, compactAll(d, live))
		requireRecords(t, d, live)
	}
}

// duplicates counts the second copies of live records.
func duplicates(d *Idle, live Refs) (n int) {
	for _, f := range d.list(0) {
		for _, ref := range live {
			if f.find(ref) != nil {
				n++
			}
		}
	}
	return n - len(live)
}

// TestEveryFlippedBitIsNoticed: a read gives the record or names the file. A new copy repairs it,
// and a rescue corrects a bit in a block.
func TestEveryFlippedBitIsNoticed(t *testing.T) {
	suite.Sequential(t)
	mem, refs := walfs.NewMem(), someRefs(0, 2, 1)
	require.NoError(t, addRecords(openIdle(t, mem), refs...))
	path := filepath.Join(idleTestDir, fileName(0, 1, 1))
	good := readAll(t, mem, path)
	blocks := openIdle(t, mem).list(0)[0].records[1].end()
	for at := range good {
		if at > 120 && at < len(good)-200 && at%37 != 0 {
			continue // inside the payloads all bytes are alike
		}
		disk := mem.Crash(rand.New(rand.NewPCG(1, 1)), walfs.CrashOptions{})
		f, err := disk.Open(path)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte{good[at] ^ 1<<(at%8)}, int64(at))
		require.NoError(t, err)
		d := openIdle(t, disk)
		for _, ref := range refs {
			got, err := d.Read(nil, 0, ref)
			if err != nil {
				require.ErrorContains(t, err, path)
			}
			if err != nil && at >= headerBytes && uint64(at) < blocks {
				got, err = openIdle(t, disk).Salvage(nil, 0, ref)
				require.NoError(t, err, "at %d", at)
			}
			require.True(t, err != nil || bytes.Equal(recordOf(ref), got))
		}
		missing := d.Missing(0, refs)
		require.NotEmpty(t, missing, "at %d", at)
		require.NoError(t, compactAll(d, refs))
		require.Len(t, readAll(t, disk, path), len(good), "the only copy stays")
		require.NoError(t, addRecords(d, missing...))
		require.NoError(t, compactAll(d, refs))
		requireRecords(t, openIdle(t, disk), refs)
	}
}

func idleStream(t testing.TB, d *Idle, refs Refs) []byte {
	t.Helper()
	r, size, err := d.Transfer(0, refs)
	require.NoError(t, err)
	b, err := io.ReadAll(r)
	require.NoError(t, err)
	require.Len(t, b, int(size))
	return b
}

func inventoryOf(t *testing.T, d *Idle) *Inventory {
	t.Helper()
	own, err := d.Inventory(0)
	require.NoError(t, err)
	sent, err := ParseInventory(own.Append(nil))
	require.NoError(t, err)
	require.Equal(t, own.MessagesSum(), sent.MessagesSum())
	return sent
}

// TestBrokenTransferResumes, also after a restart of the receiver.
func TestBrokenTransferResumes(t *testing.T) {
	suite.Sequential(t)
	from, refs := openIdle(t, walfs.NewMem()), someRefs(0, 100, 1)
	require.NoError(t, addRecords(from, refs...))
	whole, disk := idleStream(t, from, refs), walfs.NewMem()
	require.Error(t, openIdle(t, disk).Receive(0, bytes.NewReader(whole[:len(whole)*3/4])))
	to := openIdle(t, disk)
	rest := idleStream(t, from, inventoryOf(t, to).Lacking(refs))
	require.InDelta(t, len(whole)/4, len(rest), float64(len(whole)/50))
	for at := 0; at < len(rest); at += 101 {
		bad := bytes.Clone(rest)
		bad[at] ^= 4
		require.Error(t, openIdle(t, walfs.NewMem()).Receive(0, bytes.NewReader(bad)), "at %d", at)
	}
	require.NoError(t, to.Receive(0, bytes.NewReader(rest)))
	requireRecords(t, to, refs)
}

// TestTransferLeavesOutKnownMessages: a lagging replica gets only the blocks that it lacks.
func TestTransferLeavesOutKnownMessages(t *testing.T) {
	suite.Sequential(t)
	from, to := openIdle(t, walfs.NewMem()), openIdle(t, walfs.NewMem())
	all := model{}
	require.NoError(t, spill(from.store, 0, all, 0, 5000))
	require.NoError(t, spill(to.store, 0, model{}, 0, 4500))
	var streams [2][]byte
	for i, have := range []*Inventory{nil, inventoryOf(t, to)} {
		tr, err := from.store.Transfer(0, have)
		require.NoError(t, err)
		streams[i], err = io.ReadAll(tr)
		require.NoError(t, err)
		require.Len(t, streams[i], int(tr.Size()))
	}
	require.Less(t, len(streams[1]), len(streams[0])/4)
	require.NoError(t, to.store.Receive(0, bytes.NewReader(streams[1]), nil))
	check(t, to.store, 0, all)
}

// TestBrokenTransferOfMessagesResumes at the last complete file.
func TestBrokenTransferOfMessagesResumes(t *testing.T) {
	suite.Sequential(t)
	from, to := openIdle(t, walfs.NewMem()), openIdle(t, walfs.NewMem())
	w, err := from.store.Writer(0)
	require.NoError(t, err)
	text, random := make([]byte, 1<<20), rand.NewChaCha8([32]byte{})
	const messages = receiveBytes>>20 + 4
	for seq := range uint64(messages) {
		_, _ = random.Read(text)
		require.NoError(t, w.Message([]byte("a"), seq+1, text))
	}
	require.NoError(t, w.Commit())
	tr, err := from.store.Transfer(0, nil)
	require.NoError(t, err)
	require.Error(t, to.store.Receive(0, io.LimitReader(tr, tr.Size()-10), nil))
	tr, err = from.store.Transfer(0, inventoryOf(t, to))
	require.NoError(t, err)
	require.Less(t, tr.Size(), int64(5<<20))
	require.NoError(t, to.store.Receive(0, tr, nil))
	got, _, err := to.store.Append(nil, 0, "a", 1, messages, 1<<30)
	require.NoError(t, err)
	require.Len(t, got, messages*(len(text)+1)-1)
}

func FuzzIdleReceive(f *testing.F) {
	from := openIdle(f, walfs.NewMem())
	require.NoError(f, addRecords(from, someRefs(0, 2, 1)...))
	f.Add(idleStream(f, from, someRefs(0, 2, 1)))
	f.Fuzz(func(t *testing.T, b []byte) {
		d := openIdle(t, walfs.NewMem())
		_ = d.Receive(0, bytes.NewReader(b))
		for _, ref := range d.Held(0) {
			_, err := d.Check(0, ref)
			require.NoError(t, err, "what was kept is intact")
		}
	})
}

func FuzzInventory(f *testing.F) {
	f.Add((&Inventory{Records: someRefs(0, 3, 1), runs: []entry{{key: key{"a", 1}, count: 5}}}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if v, err := ParseInventory(b); err == nil {
			again, err := ParseInventory(v.Append(nil))
			require.NoError(t, err)
			require.Equal(t, v.Append(nil), again.Append(nil))
		}
	})
}
