// Package ladder decides how to retry a call that a model provider has rejected. The gateway uses it for
// its own calls, and the preview route for those of the adapters.
//
// Content that a provider rejects stays in each window, and would end its chat. Providers word their
// errors in too many ways to know them all. So the call is repeated with less, in the order of what that
// costs the user, and only a success shows the cause. The reply's record keeps the Rung that has worked.
//
//	rung.go     what a call leaves out, and how long later turns start there
//	error.go    the text of an error
//	causes.go   what it may be about
//	files.go    the files that an error blames
//	descent.go  the order of the retries
//	client.go   the same for a client that calls its model itself
package ladder

import (
	"reflect"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/fastpaca/context-store/internal/breakpoints"
)

const (
	// startLife is how long later turns start at a rung. A download may have failed only for a while.
	startLife = 15 * time.Minute
	// hintLife is how long it remains the first retry, so that its cause costs nothing else.
	hintLife = 24 * time.Hour
	// maxClockOffset is how far the clock of the next node may be behind.
	maxClockOffset = time.Minute
	// maxRungs bounds the models of a record. maxFiles and maxFields bound the lists of each.
	maxRungs, maxFiles, maxFields = 6, 256, 32
)

// ID stands for a model, a file or the name of a field, so that a record has no text of a conversation.
type ID uint32

// IDOf returns the ID of a name.
func IDOf(name string) ID { return ID(xxh3.HashString(name)) }

// Detail says how much of the earlier replies a call has.
type Detail uint8

// The details.
const (
	AsStored Detail = iota
	// AsResent is the client's own history if that has the whole window, and otherwise PlainButLoop.
	AsResent
	// PlainButLoop is Plain, but the running tool loop keeps its reasoning, which most providers demand.
	PlainButLoop
	// Plain is their text and tool calls.
	Plain
)

// Rung is what a call leaves out. The zero value is the whole window. Records store it, so fields may be
// added but not changed.
type Rung struct {
	Model ID `json:"model,omitempty"`
	// At is the time of the reply that has confirmed it, in Unix ms.
	At int64 `json:"at,omitempty"`

	// Files get a note in their place, unless they are New.
	Files []ID `json:"files,omitempty"`
	// Fields are those of the messages that their protocol does not define.
	Fields []ID `json:"fields,omitempty"`
	// Roles says that the roles which not every server accepts are converted.
	Roles  bool             `json:"roles,omitempty"`
	Marks  breakpoints.Keep `json:"marks,omitempty"`
	Detail Detail           `json:"detail,omitempty"`
	// NoOptions says that the gateway adds no stream_options.
	NoOptions bool `json:"no_options,omitempty"`

	Cut
}

// Cut is the part of a Rung that loses history. No turn starts there.
type Cut struct {
	// AsSent leaves out the stored messages that a resent history lacks.
	AsSent bool `json:"as_sent,omitempty"`
	// Tokens is the size to which the call is cut, or 0.
	Tokens uint64 `json:"tokens,omitempty"`
	// Alone leaves only the newest question, if that fits Tokens.
	Alone bool `json:"-"`
}

// LosesHistory reports whether the call lacks whole messages.
func (c Cut) LosesHistory() bool { return c != Cut{} }

// with returns a rung that also leaves out what other does, except for history.
func (r Rung) with(other Rung) Rung {
	r.Files = union(r.Files, other.Files)
	r.Fields = union(r.Fields, other.Fields)
	r.Fields = r.Fields[:min(len(r.Fields), maxFields)]
	r.Roles = r.Roles || other.Roles
	r.Marks = max(r.Marks, other.Marks)
	r.Detail = max(r.Detail, other.Detail)
	r.NoOptions = r.NoOptions || other.NoOptions
	return r
}

// covers reports whether r leaves out all that other does.
func (r Rung) covers(other Rung) bool {
	isSameCut := !other.LosesHistory() || other.Cut == r.Cut
	return isSameCut && reflect.DeepEqual(r.with(other), r.with(Rung{}))
}

func (r Rung) isWithin(life time.Duration, now time.Time) bool {
	// The clock of another node may be ahead.
	return now.Sub(time.UnixMilli(r.At)).Abs() < life
}

// union returns a sorted list, and changes neither argument.
func union(a, b []ID) []ID {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// Rungs has at most one rung for each model of a conversation, the newest first.
type Rungs []Rung

// Current returns the rungs that still matter. Any client can write a record, so it also applies the limits.
func (rungs Rungs) Current(now time.Time) (current Rungs) {
	for _, r := range rungs {
		isValid := len(r.Files) <= maxFiles && len(r.Fields) <= maxFields && r.Marks <= breakpoints.Newest && r.Detail <= Plain
		if isValid && r.isWithin(hintLife, now) && len(current) < maxRungs {
			current = append(current, r)
		}
	}
	return current
}
