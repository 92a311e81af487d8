package store

import (
	"encoding/binary"
	"sync"

	"github.com/fastpaca/context-store/internal/wire"
	"github.com/fastpaca/context-store/shard/state"
)

// A feed of many contexts reads replicas, which may be behind. Before it says that its client has
// all that happened, it asks the leaders for the newest change of each shard. The answer, with
// integers in little-endian:
//
//	| version u8 = 2 | shards [32] | entries u64 [256] |
//
// Version 1 is a part of a list.
const newestVersion = 2

// leadersNews has the leaders asked once for all feeds that wait, however many come at the same
// time. One question is in flight at a time, and those that come meanwhile wait for the next: its
// answer has all that was acknowledged before they came.
type leadersNews struct {
	asking sync.Mutex // held while the leaders are asked
	mu     sync.Mutex
	next   *leadersAnswer // nil: nobody waits for the next question
}

type leadersAnswer struct {
	done   chan struct{}
	newest *[state.Shards]uint64
	ok     bool
}

// NewestOfLeaders returns the newest change of each shard, with all that was acknowledged before
// the call. ok is false if a shard has no leader now.
func (s *Store) NewestOfLeaders() (newest *[state.Shards]uint64, ok bool) {
	n := &s.leadersNews
	n.mu.Lock()
	a := n.next
	if a != nil {
		n.mu.Unlock()
		<-a.done
		return a.newest, a.ok
	}
	a = &leadersAnswer{done: make(chan struct{})}
	n.next = a
	n.mu.Unlock()

	n.asking.Lock()
	defer n.asking.Unlock()
	n.mu.Lock()
	n.next = nil // who comes from here on may know of newer changes
	n.mu.Unlock()
	defer close(a.done)
	a.newest, a.ok = s.askLeaders()
	return a.newest, a.ok
}

// askLeaders is NewestOfLeaders for one question.
func (s *Store) askLeaders() (newest *[state.Shards]uint64, ok bool) {
	q := Question{Topic: TopicNewest, Shards: state.AllShards(), WitnessedBody: OnlyWitnesses}
	parts, err := gather(s, q, s.newestHere, readNewest)
	newest = new([state.Shards]uint64)
	for _, part := range parts {
		for shard, entry := range part {
			newest[shard] = max(newest[shard], entry)
		}
	}
	return newest, err == nil
}

// nothing is a search that finds no context, and so costs no more than the barriers of its shards.
var nothing = state.ListQuery{Pairs: []state.Pair{{Name: []byte{0}}}, Order: state.ByID, Limit: 1}

// newestHere returns the newest change of those of the shards that this node leads, and 0 for others.
func (s *Store) newestHere(
	shards state.ShardSet, witnesses state.Witnesses,
) (entries *[state.Shards]uint64, served state.ShardSet, code state.Code) {
	entries = new([state.Shards]uint64)
	_, served, code = s.ListPart(&nothing)(shards, witnesses)
	if served.Len() == 0 {
		return entries, served, code
	}
	if c := s.Node.NewestLasting(served, entries); c != state.CodeOK {
		return entries, state.ShardSet{}, c
	}
	return entries, served, code
}

// AnswerNewest appends the answer to another node's NewestOfLeaders.
func (s *Store) AnswerNewest(dst, request []byte) ([]byte, error) {
	shards, witnesses := SplitRequest(request)
	entries, served, code := s.newestHere(shards, witnesses)
	if served.Len() == 0 {
		return nil, ReadOutcome(code)
	}
	dst = appendShards(append(dst, newestVersion), served)
	for _, entry := range entries {
		dst = binary.LittleEndian.AppendUint64(dst, entry)
	}
	return dst, nil
}

// readNewest reads the result of AnswerNewest.
func readNewest(b []byte) (entries *[state.Shards]uint64, served state.ShardSet) {
	r := wire.Reader{Rest: b}
	version, served := r.U8(), readShards(&r)
	entries = new([state.Shards]uint64)
	for shard := range uint32(state.Shards) {
		entry := r.U64()
		if served.Has(shard) {
			entries[shard] = entry
		}
	}
	if version != newestVersion || r.Bad {
		return nil, state.ShardSet{}
	}
	return entries, served
}
