// Package checkpoints finds the copies of purged messages in the records of a LangGraph thread.
//
// LangGraph saves a message as a run's input and as a task's write before the saver stores it in the
// conversation. The format of those records is in sdk/typescript/src/langgraph/records.ts. Their values are
// serialized as JSON or MessagePack, and are searched as bytes.
//
// An entry of the log can only be erased whole. So a record with a copy is stored again without it, and the
// purge erases the original. Savers read the newest record of a checkpoint, so the thread stays usable.
package checkpoints

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// role is that of all records.
const role = "langgraph"

// The ids of records, or how they begin.
const (
	idCheckpoints = `["checkpoints",`
	idWrites      = `["writes",`
	idValue       = `["value"]`
	idItem        = `["item"]`
	idFile        = `["file"]`
)

// heldMax bounds the bytes of the records that one purge stores again.
const heldMax = 64 << 20

// ErrTooManyCopies means that a search has exceeded heldMax.
var ErrTooManyCopies = errors.New("the checkpoints of this LangGraph thread have over 64 MiB with the text, and nothing was purged; purge the whole context")

// IsMessage reports whether a saver has stored an entry as a message of the conversation.
func IsMessage(entry []byte) bool {
	metadata := jsonscan.Lookup(entry, "metadata")
	return jsonscan.Lookup(metadata, "langgraph") != nil
}

// NamedIDs returns the ids of the messages that an entry of a saver stores, or announces.
func NamedIDs(entry []byte) (ids []string) {
	fields := jsonscan.ParseFields(entry)
	if fields.Text("role") == role {
		_ = json.Unmarshal(fields.Get("message_ids"), &ids) // most records have none
	} else if id := fields.Text("id"); id != "" && IsMessage(entry) {
		ids = append(ids, id)
	}
	return ids
}

type record struct {
	seq    uint64
	fields jsonscan.Fields
}

// Search finds the copies of some messages. Call Purges for each of those, Read for each other entry of
// the log in order, and then Plan.
type Search struct {
	purged matcher
	// found are the records that may have a copy, and the checkpoints that refer to such a record.
	found     []record
	held      int               // their bytes
	values    map[uint64]record // the value records among them
	latest    map[string]record // the last checkpoint of each namespace
	usedFiles map[uint64]bool   // by the other records
}

// NewSearch returns a Search for no message.
func NewSearch() *Search {
	return &Search{
		purged: matcher{files: map[uint64]bool{}, otherIDs: map[string]bool{}},
		values: map[uint64]record{}, latest: map[string]record{}, usedFiles: map[uint64]bool{},
	}
}

// Purges adds a message to look for.
func (s *Search) Purges(message []byte) { s.purged.add(message) }

// Read takes an entry of the log, and keeps nothing of its memory.
func (s *Search) Read(seq uint64, entry []byte) error {
	r := record{seq, jsonscan.ParseFields(slices.Clone(entry))}
	id := r.fields.Text("id")
	if r.fields.Text("role") != role {
		s.purged.noteOther(id)
		return nil
	}
	values := r.values()
	if id == idFile {
		s.purged.noteFile(seq, values)
		return nil
	}
	mayHaveCopy := slices.ContainsFunc(values, s.purged.hasText)
	if strings.HasPrefix(id, idCheckpoints) {
		s.latest[id] = r
		for _, f := range r.fields.Object("values") {
			_, refers := s.values[seqIn(f.Value)]
			mayHaveCopy = mayHaveCopy || refers
		}
	}
	if !mayHaveCopy {
		s.useFiles(values...)
		return nil
	}
	s.held += len(entry)
	if s.held > heldMax {
		return ErrTooManyCopies
	}
	s.found = append(s.found, r)
	if id == idValue {
		s.values[seq] = r
	}
	return nil
}

// values returns the serialized values of a record. The parts of a checkpoint are LangGraph's own fields.
func (r record) values() (values []value) {
	if !strings.HasPrefix(r.fields.Text("id"), idCheckpoints) {
		var parts []json.RawMessage
		_ = json.Unmarshal(r.fields.Get("parts"), &parts) // a forged record may have none
		for _, part := range parts {
			values = append(values, parseValue(part))
		}
		return values
	}
	for _, f := range r.fields.Object("values") {
		if seqIn(f.Value) == 0 {
			values = append(values, parseValue(f.Value))
		}
	}
	return values
}

// seqIn returns the seq of the value record that a checkpoint has for a channel, or 0 if it has the value itself.
func seqIn(channel []byte) uint64 {
	seq, _ := strconv.ParseUint(string(channel), 10, 64)
	return seq
}

func (s *Search) useFiles(values ...value) {
	for _, v := range values {
		for _, seq := range v.files {
			s.usedFiles[seq] = true
		}
	}
}

// Plan is the result of a Search.
type Plan struct {
	// Append are the records to store before the purge, for the log only.
	Append [][]byte
	// Erase are the seqs that the purge takes along, in order.
	Erase []uint64
}

type planner struct {
	*Search
	Plan
	last  uint64            // the seq before Append
	moved map[uint64]uint64 // the new seqs of value records
}

// Plan returns what is to be done in a log that ends at the seq last.
func (s *Search) Plan(last uint64) Plan {
	p := planner{Search: s, last: last, moved: map[uint64]uint64{}}
	lastStored := map[string]uint64{} // the original of the last checkpoint in Append, by namespace
	for _, r := range s.found {
		switch id := r.fields.Text("id"); {
		case strings.HasPrefix(id, idCheckpoints):
			if p.cleanCheckpoint(r) {
				lastStored[id] = r.seq
			}
		case strings.HasPrefix(id, idWrites):
			p.cleanWrites(r)
		case id == idItem && slices.ContainsFunc(r.values(), s.purged.hasID):
			p.Erase = append(p.Erase, r.seq) // lists skip it
		case id != idValue: // a value record is judged by its channel, which only a checkpoint has
			s.useFiles(r.values()...)
		}
	}
	// The last record of a namespace must still be its latest checkpoint.
	for _, id := range slices.Sorted(maps.Keys(lastStored)) {
		if latest := s.latest[id]; latest.seq != lastStored[id] {
			p.store(latest.fields.With("unordered", []byte("true")))
		}
	}
	for seq := range s.purged.files {
		if !s.usedFiles[seq] {
			p.Erase = append(p.Erase, seq)
		}
	}
	slices.Sort(p.Erase)
	p.Erase = slices.Compact(p.Erase)
	return p.Plan
}

// store adds a record to Append, and returns the seq that it will have.
func (p *planner) store(fields jsonscan.Fields) uint64 {
	p.Append = append(p.Append, fields.Without(message.AssignedFields...).Without("metadata").Encode())
	return p.last + uint64(len(p.Append))
}

// clean is matcher.clean, and notes the files of a value that stays.
func (p *planner) clean(v value, channel string) (cleaned []byte, isChanged bool) {
	cleaned, isChanged = p.purged.clean(v, channel)
	if cleaned != nil {
		p.useFiles(parseValue(cleaned))
	}
	return cleaned, isChanged
}

func (p *planner) cleanWrites(r record) {
	var kept []json.RawMessage
	hasCopy := false
	for _, v := range r.values() {
		cleaned, isChanged := p.clean(v, v.fields.Text("channel"))
		hasCopy = hasCopy || isChanged
		if cleaned != nil {
			kept = append(kept, cleaned)
		}
	}
	if !hasCopy {
		return
	}
	p.Erase = append(p.Erase, r.seq)
	if len(kept) > 0 {
		p.store(r.fields.With("parts", jsonscan.Marshal(kept)))
	}
}

// cleanCheckpoint reports whether it has stored the checkpoint again.
func (p *planner) cleanCheckpoint(r record) (hasCopy bool) {
	kept := jsonscan.Fields{}
	for _, f := range r.fields.Object("values") {
		cleaned, isChanged := p.cleanChannel(f)
		hasCopy = hasCopy || isChanged
		if cleaned != nil {
			kept = append(kept, jsonscan.Field{Name: f.Name, Value: cleaned})
		}
	}
	if hasCopy {
		p.Erase = append(p.Erase, r.seq)
		p.store(r.fields.With("values", kept.Encode()).With("unordered", []byte("true")))
	}
	return hasCopy
}

// cleanChannel is clean for a field of a checkpoint's "values".
func (p *planner) cleanChannel(f jsonscan.Field) (cleaned []byte, isChanged bool) {
	seq := seqIn(f.Value)
	if seq == 0 {
		return p.clean(parseValue(f.Value), f.Name)
	}
	r, isFound := p.values[seq]
	if !isFound {
		return f.Value, false
	}
	moved, isKnown := p.moved[seq]
	if !isKnown {
		moved = seq
		cleaned, isChanged = p.clean(r.values()[0], f.Name)
		if isChanged {
			p.Erase = append(p.Erase, seq)
			moved = 0
		}
		if isChanged && cleaned != nil {
			moved = p.store(r.fields.With("parts", jsonscan.Marshal([]json.RawMessage{cleaned})))
		}
		p.moved[seq] = moved
	}
	if moved == 0 {
		return nil, true
	}
	return strconv.AppendUint(nil, moved, 10), moved != seq
}
