// Package record is what is stored with a reply: what the provider reported, and which
// messages the model got. It is the field "fastpaca_turn" of the reply's metadata:
//
//	{"seq":42,"model":"gpt-5","finish":"stop","usage":{"input":1873,"cached":1536,"output":41},
//	 "budget":2000,"sent":[[1,1],[30,41]],"left_out":{"budget":[[2,29]]},"cut":true}
//
// A record has seqs and no text of messages, so a purge of other messages leaves it as it is.
//
//	record.go    the format, and its place in a message
//	window.go    the part that the leader derives from the window
//	request.go   the same for a client that keeps its own history
//	client.go    the record of a client that calls its model itself
//	reply.go     the part that the provider reports
//	renumber.go  records in a fork, whose messages have other seqs
package record

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/ladder"
	"github.com/fastpaca/context-store/internal/message"
)

// Key is the field of a reply's metadata that holds its record.
const Key = "fastpaca_turn"

// Record describes one turn. Stored records must stay readable, so fields may be added but not
// changed.
type Record struct {
	// Seq is that of the message that has the record. If they differ, a client has copied the
	// message, and the other seqs mean nothing where it is now.
	Seq uint64 `json:"seq"`
	// Source is SourceClient, or empty for the gateway.
	Source string `json:"source,omitempty"`
	Reply
	// Prompt is a short hash of the instructions, which tells a side request from a regeneration.
	Prompt uint16 `json:"prompt_hash,omitempty"`
	// PromptSum is a checksum of the exact instructions and tools of a call of Claude. If it changes with each call,
	// the prompt cache never hits.
	PromptSum uint32 `json:"prompt_sum,omitempty"`
	// Cache is the entry that the call should write to Claude's prompt cache, unless that is the usual one.
	Cache string `json:"cache,omitempty"`
	// ReplyLength counts the messages of a reply whose write also has its input, with the earlier time of the request.
	ReplyLength uint64 `json:"reply_length,omitempty"`
	// Budget is the number of tokens that the request had to fit into.
	Budget uint64 `json:"budget,omitempty"`
	// Sent are the messages that the model got. Shortened are those among them that it got with
	// fewer tokens than the history has.
	Sent      Seqs `json:"sent"`
	Shortened Seqs `json:"shortened,omitempty"`
	// Recalled are the messages that were quoted. RecalledFrom has those of other contexts, by id.
	Recalled     Seqs            `json:"recalled,omitempty"`
	RecalledFrom map[string]Seqs `json:"recalled_from,omitempty"`
	// RecallPartial says that recall did not search its whole scope: it ran out of time, reached
	// another limit of a search, or could not read some messages.
	RecallPartial bool `json:"recall_partial,omitempty"`
	// LeftOut has the other messages, by reason. To keep it short, a range may span messages that
	// are in Sent, or had been replaced.
	LeftOut map[string]Seqs `json:"left_out,omitempty"`
	// Hidden are the messages that were hidden because this request, or a failed one before it, omitted them.
	Hidden Seqs `json:"hidden,omitempty"`
	// Replaced are the messages that this turn has replaced, in the mode full.
	Replaced Seqs `json:"replaced,omitempty"`
	// Summary is the last seq that the summary in the request stands for.
	Summary uint64 `json:"summary,omitempty"`
	// SummaryUnused says that the client has changed its history, so the model has read that instead of a
	// window with the policy "summarize".
	SummaryUnused bool `json:"summary_unused,omitempty"`
	// Cut says that the budget or the policy has dropped messages since the turn before.
	Cut bool `json:"cut,omitempty"`
	// FilesLeftOut counts the files of Sent that the model did not get: they exceed the provider's
	// limits, or it has rejected a request with them.
	FilesLeftOut int `json:"files_left_out,omitempty"`
	// PartsLeftOut counts the parts, items and fields of the replies in Sent that the model did not
	// get after a rejection, such as reasoning or a page that the provider has fetched.
	PartsLeftOut int `json:"parts_left_out,omitempty"`
	// HistoryLost is the reason why the model has read fewer messages than the budget and its limit allow.
	HistoryLost string `json:"history_lost,omitempty"`
	// Rungs say what the calls of each model have to leave out. Each record takes them from the one before it.
	Rungs ladder.Rungs `json:"rungs,omitempty"`
	// NotStored counts the messages that the model got from the client and that the context does
	// not have, such as the client's summary or a changed system message.
	NotStored uint64 `json:"not_stored,omitempty"`
	// NotCopied counts the messages that the model got and that this fork lacks.
	NotCopied uint64 `json:"not_copied,omitempty"`
}

// Seqs are ranges of seqs with both ends included. They ascend and do not overlap.
type Seqs [][2]uint64

// maxSeq is the largest integer that every JSON parser reads exactly.
const maxSeq = 1 << 53

// add appends a range that begins after all others.
func (s Seqs) add(from, to uint64) Seqs {
	if n := len(s); n > 0 && s[n-1][1]+1 >= from {
		s[n-1][1] = max(s[n-1][1], to)
		return s
	}
	return append(s, [2]uint64{from, to})
}

// union returns ranges of any order as Seqs.
func union(ranges [][2]uint64) Seqs {
	slices.SortFunc(ranges, func(a, b [2]uint64) int { return slices.Compare(a[:], b[:]) })
	s := make(Seqs, 0, len(ranges))
	for _, r := range ranges {
		s = s.add(r[0], r[1])
	}
	return s
}

// With returns the union of s and some seqs.
func (s Seqs) With(seqs []uint64) Seqs {
	ranges := slices.Clone(s)
	for _, seq := range seqs {
		ranges = append(ranges, [2]uint64{seq, seq})
	}
	return union(ranges)
}

// Has reports whether seq is in one of the ranges.
func (s Seqs) Has(seq uint64) bool {
	i, _ := slices.BinarySearchFunc(s, seq, func(r [2]uint64, seq uint64) int { return cmp.Compare(r[1], seq) })
	return i < len(s) && s[i][0] <= seq
}

func (s Seqs) count() (n uint64) {
	for _, r := range s {
		n += r[1] + 1 - r[0]
	}
	return n
}

func (s Seqs) valid() bool {
	end := uint64(0)
	for _, r := range s {
		if r[0] <= end || r[1] < r[0] || r[1] > maxSeq {
			return false
		}
		end = r[1]
	}
	return true
}

// Of returns the record of a stored message, or nil. Any client can write metadata, so it also
// returns nil for one that is malformed.
func Of(message []byte) *Record {
	from, to := locate(message)
	if from == to {
		return nil
	}
	r := &Record{}
	if json.Unmarshal(message[from:to], r) != nil || !r.valid() {
		return nil
	}
	return r
}

// RungsOf returns the Rungs of a stored message, and reports whether it is a reply with a record.
func RungsOf(message []byte) (_ ladder.Rungs, hasRecord bool) {
	from, to := locate(message)
	if from == to {
		return nil, false
	}
	if !bytes.Contains(message[from:to], []byte(`"rungs"`)) { // much faster than parsing
		return nil, true
	}
	// A browser may write any metadata, and must not choose what the model reads.
	r := Of(message)
	if r == nil || jsonscan.String(jsonscan.Lookup(message, "role")) == "user" {
		return nil, false
	}
	return r.Rungs, true
}

// SetCache sets Cache.
func (r *Record) SetCache(entry message.Entry) {
	if entry != message.ShortEntry {
		r.Cache = entry.String()
	}
}

func (r *Record) valid() bool {
	valid := r.Sent != nil && r.Sent.valid() && r.Shortened.valid() && r.Recalled.valid() && len(r.LeftOut) <= maxLeftOut
	for _, seqs := range r.LeftOut {
		valid = valid && seqs.valid()
	}
	return valid
}

// locate returns where the record of a message is. The range is empty if there is none.
func locate(message []byte) (from, to int) {
	if !bytes.Contains(message, []byte(`"`+Key+`"`)) { // much faster than parsing
		return 0, 0
	}
	from, to = jsonscan.Locate(message, 0, "metadata")
	if from == to {
		return 0, 0
	}
	return jsonscan.Locate(message, from, Key)
}

func (r *Record) encode() []byte {
	text, _ := json.Marshal(r) // it has only numbers and strings
	return text
}

// Attach returns a message with r in its metadata.
func (r *Record) Attach(message []byte) []byte {
	fields := jsonscan.ParseFields(message)
	metadata := fields.Object("metadata").With(Key, r.encode())
	return fields.With("metadata", metadata.Encode()).Encode()
}

// Strip returns a message without its record, and otherwise byte for byte. It does not change its
// argument.
func Strip(message []byte) []byte {
	if from, to := locate(message); from == to {
		return message
	}
	return StripInPlace(slices.Clone(message))
}

// StripInPlace is Strip that overwrites its argument.
func StripInPlace(message []byte) []byte {
	if from, to := locate(message); from == to {
		return message
	}
	from, to := jsonscan.Locate(message, 0, "metadata")
	rest := jsonscan.AppendWithout(nil, message[from:to], func(key, _ []byte) bool { return jsonscan.Equal(key, Key) })
	return slices.Replace(message, from, to, rest...)
}
