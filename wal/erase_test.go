package wal

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/fastpaca/context-store/wal/walfs/inblocks"

	"github.com/stretchr/testify/require"
)

// testTag is a hash of the first six bytes.
func testTag(_ uint32, data []byte) uint32 { return crc32.ChecksumIEEE(data[:min(6, len(data))]) }

func everyOther(tag uint32) bool { return tag%2 == 0 }

func secrets(tag uint32) bool { return tag == testTag(0, []byte("secret")) }

// eraseRig is a stepped log with dead secrets of group 0 in every kind of place: live segments, the
// last block, spares, the remains under the active segment, carried copies and overwritten entries.
// Group 2 is forgotten.
type eraseRig struct {
	t     *testing.T
	mem   *walfs.Mem
	o     Options
	w     *WAL
	want  state
	fault func(walfs.Call) walfs.Fault
	clock time.Time
}

func newEraseRig(t *testing.T, tune func(*Options)) *eraseRig {
	r := &eraseRig{t: t, mem: walfs.NewMem(), want: make(state, 3), clock: time.Unix(1, 0)}
	r.o = testOptions(walfs.NewFaulty(r.mem, func(c walfs.Call) walfs.Fault {
		if r.fault == nil {
			return walfs.Fault{}
		}
		return r.fault(c)
	}), 3)
	r.o.Manual, r.o.Now = true, func() time.Time { return r.clock }
	tune(&r.o)
	r.w, _ = recoverState(t, r.o)
	r.chat(350)
	r.truncate(0)
	r.truncate(1)
	r.chat(10)
	u, err := r.w.readUnit(0)
	require.NoError(t, err)
	r.w.setUnits([]*unit{u})
	r.chat(100)
	require.NotZero(t, r.stats().CarriedGroups)
	r.append(2, 1, "secret of a forgotten group")
	r.append(0, 1, "secret that is overwritten")
	r.do(action{kind: kindEntry, entry: entry(r.want[0].last(), 2, "secret "+strings.Repeat("long secret ", 500))})
	r.do(action{kind: kindEntry, entry: Entry{Index: r.want[0].last() + 1, Term: 2, Kind: 1, Data: []byte("secret with a kind")}})
	r.do(action{kind: kindForget, group: 2})
	r.truncate(0)
	r.append(0, 2, "after the truncation")
	return r
}

func (r *eraseRig) do(a action) {
	b := NewBatch(func(*Batch) {})
	fill(b, []action{a})
	r.want.apply(a)
	r.w.Submit(b)
	for r.w.Step() {
	}
}

func (r *eraseRig) append(group uint32, term uint64, data string) {
	r.do(action{kind: kindEntry, group: group, entry: entry(r.want[group].last()+1, term, data)})
}

func (r *eraseRig) truncate(group uint32) {
	g := &r.want[group]
	r.do(action{kind: kindSnapshot, group: group, index: g.last(), term: g.term(g.last())})
}

func (r *eraseRig) chat(n int) {
	for i := range n {
		if i%10 == 0 {
			r.append(0, 1, fmt.Sprint("secret ", i, " and the same secret again"))
			r.append(0, 1, "neighbour")
		}
		r.append(1, 1, strings.Repeat("other ", 60))
	}
}

func (r *eraseRig) stats() (s Stats) { r.w.Stats(&s); return s }

func (r *eraseRig) finish(e *Erasure) {
	r.t.Helper()
	for i := 0; !e.Done(); i++ {
		require.Less(r.t, i, 1000, "the pass does not end")
		if !r.w.Step() {
			r.clock = r.clock.Add(time.Second)
		}
	}
}

// reopen replaces the log by one on mem, which must hold what the first one did.
func (r *eraseRig) reopen(mem *walfs.Mem) {
	r.t.Helper()
	var got state
	r.mem, r.o.FS = mem, mem
	r.w, got = recoverState(r.t, r.o)
	require.Empty(r.t, r.want.diff(got))
}

func (r *eraseRig) requireErased() {
	r.t.Helper()
	require.Empty(r.t, filesWith(r.t, r.mem, "secret"))
	require.Empty(r.t, filesWith(r.t, r.mem.Crash(rand.New(rand.NewPCG(1, 1)), walfs.CrashOptions{}), "secret"))
}

func inBlocks(o *Options) { o.FS = inblocks.Wrap(o.FS) }

func TestEraseWritesOnlyWhatItRemoves(t *testing.T) {
	r := newEraseRig(t, inBlocks)
	require.Contains(t, strings.Join(filesWith(t, r.mem, "secret"), " "), spareSuffix)
	before, written := r.stats(), 0
	r.fault = func(c walfs.Call) walfs.Fault {
		if c.Op == walfs.OpWrite {
			written += c.Len
		}
		return walfs.Fault{}
	}
	r.finish(r.w.Erase(secrets))
	r.requireErased()
	after := r.stats()
	require.Equal(t, before.Rotations, after.Rotations)
	require.Equal(t, before.ZeroedBytes, after.ZeroedBytes)
	require.Less(t, written, 16<<10)
	require.NotEmpty(t, filesWith(t, r.mem, "neighbour"), "dead entries that are not selected stay")

	r.finish(r.w.Erase(secrets))
	require.Equal(t, after.ErasedBytes, r.stats().ErasedBytes, "a second pass finds nothing")
	r.append(0, 2, "the writer rewrites its last block")
	r.requireErased()
	r.reopen(r.mem)
}

func TestEraseLeavesLiveEntries(t *testing.T) {
	r := newEraseRig(t, inBlocks)
	r.finish(r.w.Erase(func(uint32) bool { return true }))
	require.Empty(t, filesWith(t, r.mem, "neighbour"))
	r.reopen(r.mem)
}

// The power fails, or the process is killed, before and after each file operation of a pass.
func TestCrashAtEveryOperationOfAnErasure(t *testing.T) {
	suite.Sequential(t)
	r := newEraseRig(t, inBlocks)
	rng := rand.New(rand.NewPCG(3, 4))
	var left []*walfs.Mem
	r.fault = func(c walfs.Call) walfs.Fault {
		if c.Op.Changes() {
			left = append(left, r.mem.Crash(rng, walfs.CrashOptions{Keep: 30, Tear: 90}), r.mem.Crash(rng, walfs.CrashOptions{Keep: 100}))
		}
		return walfs.Fault{}
	}
	r.finish(r.w.Erase(secrets))
	needed := 0
	for _, mem := range left {
		readOnly := r.o
		readOnly.FS, readOnly.SegmentBytes = walfs.ReadOnly(mem), 2*r.o.SegmentBytes
		_, got := recoverState(t, readOnly)
		require.Empty(t, r.want.diff(got))
		var dump strings.Builder
		require.NoError(t, Dump(&dump, mem, testDir, DumpOptions{Group: -1}))
		require.NotContains(t, dump.String(), "CORRUPT")
		remains, err := Salvage(mem, testDir, 3)
		require.NoError(t, err)
		require.Empty(t, remains.Findings)

		if without := mem.Crash(rng, walfs.CrashOptions{}); without.Remove(journalPath(testDir)) == nil {
			readOnly.FS = walfs.ReadOnly(without)
			if _, err := Open(readOnly, nil); err != nil {
				needed++
			}
		}
		r.reopen(mem)
		r.finish(r.w.Erase(secrets))
		r.requireErased()
		r.reopen(mem)
	}
	require.NotZero(t, needed, "no crash tore a record")
}

// The process is killed before its journal is durable, and the power fails during the next start.
func TestPowerFailsWhileAJournalIsRedone(t *testing.T) {
	r := newEraseRig(t, inBlocks)
	r.fault = func(c walfs.Call) walfs.Fault {
		if c.Op == walfs.OpSync && c.Path == journalPath(testDir) {
			panic(errCrash)
		}
		return walfs.Fault{}
	}
	require.PanicsWithValue(t, errCrash, func() { r.finish(r.w.Erase(secrets)) })
	rng := rand.New(rand.NewPCG(5, 6))
	var left []*walfs.Mem
	r.fault = func(c walfs.Call) walfs.Fault {
		for i := 0; c.Op == walfs.OpSync && i < 10; i++ {
			left = append(left, r.mem.Crash(rng, walfs.CrashOptions{Keep: 30, Tear: 90}))
		}
		return walfs.Fault{}
	}
	recoverState(t, r.o)
	require.NotEmpty(t, left)
	for _, mem := range left {
		r.reopen(mem)
	}
}

// flipIn changes a byte of the first occurrence of text in a segment.
func flipIn(t *testing.T, mem *walfs.Mem, text string) {
	for _, name := range filesWith(t, mem, text) {
		if !strings.HasSuffix(name, segmentSuffix) {
			continue
		}
		f, err := mem.Open(filepath.Join(testDir, name))
		require.NoError(t, err)
		size, _ := f.Size()
		all := make([]byte, size)
		_, _ = f.ReadAt(all, 0)
		_, err = f.WriteAt([]byte{text[0] ^ 1}, int64(bytes.Index(all, []byte(text))))
		require.NoError(t, err)
		require.NoError(t, f.Sync())
		return
	}
	t.Fatalf("no segment has %q", text)
}

func TestCorruptionIsFoundAfterAnErasure(t *testing.T) {
	r := newEraseRig(t, inBlocks)
	r.finish(r.w.Erase(secrets))
	flipIn(t, r.mem, "after the truncation")
	_, err := Open(r.o, nil)
	require.ErrorAs(t, err, new(*CorruptionError))
}

func TestEraseFallsBackToScrub(t *testing.T) {
	for name, c := range map[string]struct {
		tune    func(*Options)
		selects Selector
		flip    string
	}{
		"no selector":    {tune: inBlocks},
		"padded batches": {tune: func(o *Options) { o.PadBatches = true }, selects: secrets},
		"corrupt record": {tune: inBlocks, selects: secrets, flip: "that is overwritten"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newEraseRig(t, c.tune)
			r.truncate(1)
			if c.flip != "" {
				flipIn(t, r.mem, c.flip)
			}
			r.fault = func(c walfs.Call) walfs.Fault {
				require.False(t, name == "no selector" && c.Path == journalPath(testDir))
				return walfs.Fault{}
			}
			r.finish(r.w.Erase(c.selects))
			r.requireErased()
			require.Empty(t, filesWith(t, r.mem, "neighbour"))
			r.reopen(r.mem)
		})
	}
}

func TestEraseWaitsForRoomForItsJournal(t *testing.T) {
	r := newEraseRig(t, inBlocks)
	failures := 0
	r.fault = func(c walfs.Call) walfs.Fault {
		if c.Op == walfs.OpWrite && c.Path == journalPath(testDir) && failures < 3 {
			failures++
			return walfs.Fault{Err: syscall.ENOSPC}
		}
		return walfs.Fault{}
	}
	e := r.w.Erase(secrets)
	for r.w.Step() {
	}
	require.True(t, e.NeedsSpace())
	r.finish(e)
	require.Equal(t, 3, failures)
	r.requireErased()
}

func TestHeldLogDoesNotGrow(t *testing.T) {
	r := newEraseRig(t, inBlocks)
	r.w.HoldGrowth(true)
	before := r.mem.Used()
	for !r.w.Full() {
		r.append(1, 1, "filling")
		require.Equal(t, before, r.mem.Used())
	}
	require.False(t, r.w.Exhausted())
	for !r.w.Exhausted() {
		r.append(1, 1, "filling")
		require.Equal(t, before, r.mem.Used())
	}
	r.w.HoldGrowth(false)
	r.clock = r.clock.Add(time.Second)
	r.append(1, 1, "more")
	require.False(t, r.w.Full())
}

// An erased entry must not be replayed as a command, nor must the entry that it had overwritten.
func TestSalvageTakesErasedEntriesForMissing(t *testing.T) {
	r := newEraseRig(t, inBlocks)
	r.append(2, 1, "lost to a new leader")
	r.do(action{kind: kindEntry, group: 2, entry: entry(1, 2, "secret")})
	r.append(2, 2, "kept")
	r.truncate(2)
	r.finish(r.w.Erase(secrets))
	remains, err := Salvage(r.mem, testDir, 3)
	require.NoError(t, err)
	require.False(t, remains.Groups[2].Has(1, 1))
	require.True(t, remains.Groups[2].Has(2, 2))
	var dump strings.Builder
	require.NoError(t, Dump(&dump, r.mem, testDir, DumpOptions{Group: 2, Records: true, Data: 10}))
	require.Contains(t, dump.String(), ", erased\n")
}

// Passes run beside a busy writer on the real file system, where it bypasses the page cache.
func TestEraseBesideTheWriter(t *testing.T) {
	o := testOptions(OS(), 2)
	o.Dir, o.SegmentBytes = t.TempDir(), 128<<10
	w, want := recoverState(t, o)
	do := func(actions ...action) {
		for _, a := range actions {
			want.apply(a)
		}
		commit(w, func(b *Batch) { fill(b, actions) })
	}
	write := func(text string) {
		do(action{kind: kindEntry, entry: entry(want[0].last()+1, 1, strings.Repeat(text, 100))},
			action{kind: kindEntry, group: 1, entry: entry(want[1].last()+1, 1, strings.Repeat("other ", 900))})
	}
	for round := range 8 {
		for range 20 {
			write("secret ")
		}
		do(action{kind: kindSnapshot, index: want[0].last(), term: 1})
		if round%3 == 1 {
			do(action{kind: kindSnapshot, group: 1, index: want[1].last(), term: 1})
		}
		for e := w.Erase(secrets); !e.Done(); {
			write("public ")
		}
		paths, err := filepath.Glob(filepath.Join(o.Dir, "*"))
		require.NoError(t, err)
		for _, path := range paths {
			b, _ := os.ReadFile(path) // it may have been recycled since
			require.False(t, bytes.Contains(b, []byte("secret")), path)
		}
	}
	require.NoError(t, w.Close())
	w, got := recoverState(t, o)
	require.Empty(t, want.diff(got))
	require.NoError(t, w.Close())
}

func TestJournalFormat(t *testing.T) {
	j := journal{life: life{id: 2, mix: 3, version: formatVersion}, patches: []patch{{off: 4096, length: 40, head: []byte("head")}}}
	b := j.encode()
	require.Equal(t, "fpera\r\n\x00\x01\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00"+
		"\x00\x10\x00\x00\x28\x00\x00\x00\x04head", string(b[:len(b)-4]))
	got, err := decodeJournal(b)
	require.NoError(t, err)
	require.Equal(t, j, got)
	for n := range b {
		got, err = decodeJournal(b[:n])
		require.NoError(t, err)
		require.Empty(t, got.patches)
	}
}

func FuzzJournal(f *testing.F) {
	j := journal{patches: []patch{{off: 128, length: 40, head: []byte("head")}}}
	f.Add(j.encode()[journalHeader:])
	f.Fuzz(func(t *testing.T, body []byte) {
		b := append(j.encode()[:journalHeader], body...)
		b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
		if got, err := decodeJournal(b); err == nil {
			require.Equal(t, b, got.encode())
		}
	})
}
