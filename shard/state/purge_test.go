package state

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/wal/walfs"

	"github.com/stretchr/testify/require"
)

// purgeRig applies the same commands to several machines, which take snapshots at moments of their
// own.
type purgeRig struct {
	t     *testing.T
	m     []*Machine
	index uint64
}

func newPurgeRig(t *testing.T, replicas int) *purgeRig {
	r := &purgeRig{t: t}
	for range replicas {
		r.m = append(r.m, NewMachine(0))
	}
	r.apply(EncodeRaiseRules(nil, NewestRules))
	return r
}

func (r *purgeRig) apply(cmd []byte) (res Result) {
	r.index++
	StampTime(cmd, testTime+int64(r.index))
	for i, m := range r.m {
		var got Result
		require.NoError(r.t, m.Apply(r.index, cmd, &got))
		if i > 0 {
			require.Equal(r.t, res.Code, got.Code)
		}
		res = got
	}
	return res
}

func (r *purgeRig) append(id, text string) Result {
	cmd := BeginAppend(nil, AppendHeader{ID: []byte(id), Count: 1})
	return r.apply(AppendMessage(cmd, clientMessage(fmt.Sprintf(`{"role":"user","content":%q}`, text), 3)))
}

// Contexts come, are written to and purged, and come again under the same ids. Replicas agree in
// every byte, whatever they were built from, and lists keep their places.
func TestPurgeModel(t *testing.T) {
	suite.Sequential(t)
	for seed := range uint64(rounds(20)) {
		rng := rand.New(rand.NewPCG(seed, 7))
		r := newPurgeRig(t, 2)
		live := map[string][]string{}
		var order []string
		for range 600 {
			id := fmt.Sprintf("c%d", rng.IntN(150))
			_, is := live[id]
			switch n := rng.IntN(10); {
			case n < 4:
				res := r.apply(EncodePut(nil, &Put{ID: []byte(id)}))
				require.Equal(t, !is, res.Created)
				if !is {
					live[id], order = []string{}, append(order, id)
				}
			case n < 6:
				text := fmt.Sprint("text ", r.index)
				if res := r.append(id, text); is {
					require.Equal(t, uint64(len(live[id])+1), res.FirstSeq)
					live[id] = append(live[id], text)
				} else {
					require.Equal(t, CodeNotFound, res.Code)
				}
			case n < 9:
				res := r.apply(EncodePurge(nil, []byte(id)))
				if !is {
					require.Equal(t, CodeNotFound, res.Code)
					break
				}
				require.Equal(t, CodeOK, res.Code)
				delete(live, id)
				order = slices.Delete(order, slices.Index(order, id), slices.Index(order, id)+1)
				e, ok := r.m[0].Erasure([]byte(id))
				require.True(t, ok)
				require.Equal(t, r.index, e.Index)
			default:
				i := rng.IntN(2)
				loaded, _, err := LoadMachine(bytes.NewReader(snapshotOf(t, r.m[i])))
				require.NoError(t, err)
				r.m[i] = loaded
			}
		}
		for _, m := range r.m {
			require.Equal(t, len(live), m.Len())
			var got []string
			for from, more := uint32(0), true; more; {
				var page []*Context
				var err error
				page, more, err = m.ListHeaders(from, 7, nil)
				require.NoError(t, err)
				for _, c := range page {
					got, from = append(got, c.ID()), c.Place()+1
				}
				if len(page) == 0 {
					break
				}
			}
			require.Equal(t, order, got)
			for id, texts := range live {
				var v View
				m.Lookup([]byte(id)).View(&v)
				require.Equal(t, uint64(len(texts)), v.Last)
				for i, text := range texts {
					json, _, _ := v.Message(uint64(i + 1))
					require.Contains(t, string(json), text)
				}
			}
		}
		require.Equal(t, snapshotOf(t, r.m[0]), snapshotOf(t, r.m[1]))
	}
}

// A context that takes a purged one's id has another name in history files, and only the old name
// is to be erased.
func TestPurgedNamesInHistory(t *testing.T) {
	r := newPurgeRig(t, 1)
	id := []byte("chat")
	name := func() (all, key string) {
		var v View
		r.m[0].Lookup(id).View(&v)
		all = v.HistoryID()
		again, key := SplitHistoryID(all)
		require.Equal(t, "chat", again)
		return all, key
	}
	r.apply(EncodePut(nil, &Put{ID: id}))
	all, first := name()
	require.Equal(t, "chat", all)
	require.Equal(t, "chat", first)
	require.Nil(t, r.m[0].PurgedKeys(math.MaxUint64))
	r.apply(EncodePurge(nil, id))
	r.apply(EncodePut(nil, &Put{ID: id}))
	_, second := name()
	require.NotEqual(t, first, second)
	purged := r.m[0].PurgedKeys(math.MaxUint64)
	require.True(t, purged(first))
	require.False(t, purged(second))
	require.False(t, purged("other"))
	r.apply(EncodePurge(nil, id))
	require.True(t, r.m[0].PurgedKeys(math.MaxUint64)(second))
}

// An edit is planned, and meanwhile the context is purged and another one takes its id: that must
// not lose the message that happens to have the same seq.
func TestEditOfPurgedContext(t *testing.T) {
	r := newPurgeRig(t, 2)
	id := []byte("chat")
	r.apply(EncodePut(nil, &Put{ID: id}))
	for range 3 {
		r.append("chat", "old")
	}
	r.apply(EncodePurge(nil, id))
	r.apply(EncodePut(nil, &Put{ID: id}))
	r.append("chat", "new")
	remove := Edit{AppendHeader: AppendHeader{ID: id}, Seen: 3, Removed: []uint64{1}}
	res := r.apply(BeginEdit(nil, &remove))
	require.Equal(t, CodeConflict, res.Code)
	require.Equal(t, ConflictEdited, res.Conflict)
	remove.Seen = 1
	require.Equal(t, CodeOK, r.apply(BeginEdit(nil, &remove)).Code)
}

// A replica that was no member when a purge was done has not reported it.
func TestUnreportedPurge(t *testing.T) {
	r := newPurgeRig(t, 1)
	id := []byte("chat")
	require.Zero(t, r.m[0].Unreported(2))
	r.apply(EncodePut(nil, &Put{ID: id}))
	r.apply(EncodePurge(nil, id))
	purge := r.index
	r.apply(EncodeErased(nil, purge, []NodeClean{{1, purge}}))
	require.Zero(t, r.m[0].NewestPurge())
	require.Zero(t, r.m[0].Unreported(1))
	require.Equal(t, purge, r.m[0].Unreported(2))
}

func TestErasureIsDoneWhenAllHaveReported(t *testing.T) {
	r := newPurgeRig(t, 2)
	id := []byte("chat")
	r.apply(EncodePut(nil, &Put{ID: id}))
	r.apply(EncodePurge(nil, id))
	purge := r.index
	require.Equal(t, purge, r.m[0].NewestPurge())
	require.Empty(t, r.m[0].Reports())
	r.apply(EncodeErased(nil, 0, []NodeClean{{1, purge}, {2, 0}}))
	e, _ := r.m[0].Erasure(id)
	require.Zero(t, e.DoneMs)
	require.Equal(t, []NodeClean{{1, purge}, {2, 0}}, r.m[0].Reports())
	r.apply(EncodeErased(nil, purge, []NodeClean{{1, purge}, {2, purge}}))
	e, _ = r.m[1].Erasure(id)
	require.Positive(t, e.DoneMs)
	require.Zero(t, r.m[0].NewestPurge())
}

func TestPurgesHaveALimit(t *testing.T) {
	suite.Sequential(t)
	r := newPurgeRig(t, 1)
	id := []byte("chat")
	for range ErasuresMax {
		r.apply(EncodePut(nil, &Put{ID: id}))
		require.Equal(t, CodeOK, r.apply(EncodePurge(nil, id)).Code)
	}
	r.apply(EncodePut(nil, &Put{ID: id}))
	require.Equal(t, CodeOverloaded, r.apply(EncodePurge(nil, id)).Code)
	r.apply(EncodeErased(nil, r.index, nil))
	require.Equal(t, CodeOK, r.apply(EncodePurge(nil, id)).Code)
	require.Len(t, r.m[0].erasures.list, erasuresKept+1)
}

func TestArchivedContextsAreNotPurged(t *testing.T) {
	r := newPurgeRig(t, 1)
	r.apply(EncodePut(nil, &Put{ID: []byte("chat")}))
	r.append("chat", "hello")
	r.apply(EncodeAckArchived(nil, []byte("chat"), 1, 100))
	require.Equal(t, CodeArchived, r.apply(EncodePurge(nil, []byte("chat"))).Code)
	require.NotNil(t, r.m[0].Lookup([]byte("chat")))
}

// Who follows a context hears that it is gone, as after a deletion.
func TestPurgeEndsStreams(t *testing.T) {
	r := newPurgeRig(t, 1)
	id := []byte("chat")
	r.apply(EncodePut(nil, &Put{ID: id}))
	r.append("chat", "hello")
	c := r.m[0].Lookup(id)
	told := 0
	r.m[0].OnPublish(func(of *Context) { require.Same(t, c, of); told++ })
	c.Subscribe(make(chan struct{}, 1))
	var v View
	c.View(&v)
	cur := v.LiveCursor()
	before := r.m[0].Bytes()
	r.apply(EncodePurge(nil, id))
	require.Equal(t, 1, told)
	c.View(&v)
	_, e, ok := v.NextEvent(nil, &cur, true)
	require.True(t, ok)
	require.Equal(t, EventTombstoned, e.Kind)
	require.Less(t, r.m[0].Bytes(), before)
}

// readHook is a file that runs hook before the next read.
type readHook struct {
	walfs.File
	hook func()
}

func (f *readHook) ReadAt(p []byte, off int64) (int, error) {
	if hook := f.hook; hook != nil {
		f.hook = nil
		hook()
	}
	return f.File.ReadAt(p, off)
}

// onDisk returns the state of m as a machine that has all contexts in a snapshot file only.
func onDisk(t *testing.T, m *Machine) (*Machine, *readHook) {
	b := snapshotOf(t, m)
	disk := walfs.NewMem()
	require.NoError(t, disk.MkdirAll("/s"))
	f, err := disk.Create("/s/x")
	require.NoError(t, err)
	_, err = f.WriteAt(b, 0)
	require.NoError(t, err)
	file := &readHook{File: f}
	m, _, err = OpenSnapshot(NewRecordFile(file, "/s/x"), int64(len(b)), false)
	require.NoError(t, err)
	return m, file
}

// A reader has found a context on disk. While it reads the record, that context and all others of
// its chunk are purged.
func TestPurgeWhileTheRecordIsRead(t *testing.T) {
	r := newPurgeRig(t, 1)
	for i := range chunkContexts {
		r.apply(EncodePut(nil, &Put{ID: fmt.Append(nil, "c", i)}))
	}
	m, file := onDisk(t, r.m[0])
	defer m.Drop()
	r.m[0] = m
	file.hook = func() {
		for i := range chunkContexts {
			require.Equal(t, CodeOK, r.apply(EncodePurge(nil, fmt.Append(nil, "c", i))).Code)
		}
	}
	_, err := m.Peek(3)
	require.NoError(t, err)
	require.Zero(t, m.Len())
	c, err := m.Peek(3)
	require.NoError(t, err)
	require.Nil(t, c)
}
