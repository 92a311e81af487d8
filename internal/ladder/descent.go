package ladder

import (
	"slices"
	"time"

	"github.com/fastpaca/context-store/internal/breakpoints"
)

const (
	// maxCalls bounds the rejected calls of a turn. A provider may name each of maxFields on its own.
	maxCalls = maxFields + 16
	// maxNamedRetries bounds the calls for a provider that names one file at a time.
	maxNamedRetries = 2
	// firstCut and lastCut are the shares of a rejected call that the two cuts keep.
	firstCut, lastCut = 0.7, 0.2
	// leastTokens is the smallest cut that a later turn tries first.
	leastTokens = 2000
)

// Call is a rejected call, and the means to change it.
type Call struct {
	// Sum identifies the request as it was sent.
	Sum uint32
	// Files also has those that were left out.
	Files []File
	// Apply gives the next call a rung, and returns its Sum, or 0 if there is no such call.
	Apply func(Rung) (uint32, error)
	// IsDownload says that the client has failed to fetch the files. A repeat would run its callback again.
	IsDownload bool

	// Only the gateway sets the other fields.

	// Named has the fields and roles of the messages that the error names.
	Named Rung
	// Tokens returns the size of the call that Apply has built last, or 0. It is nil unless history can be cut.
	Tokens func() uint64
	// AddsHistory says that the call has stored messages which the client has not resent.
	AddsHistory bool
	// AddsMarks says that breakpoints of the gateway have changed the form of a message.
	AddsMarks bool
	// NeedsMarks says that every server of the protocol accepts the breakpoints, so they go only by name.
	NeedsMarks bool
	// HasSystemRoles says that the call has system messages where not every server accepts them.
	HasSystemRoles bool
}

// Descent is the state of one turn's retries. It holds no text, and a client carries it as JSON.
type Descent struct {
	// Rung is that of the next call.
	Rung Rung
	// Base is the rung at which the turn has started, with what errors have named since. Each guess
	// starts there, so that a wrong one costs the model nothing.
	Base Rung
	// Earlier is the model's rung in the newest record, or zero.
	Earlier Rung
	// Rejected has the Sum of each call so far, and Done a bit for each of steps that has had its turn.
	Rejected     []uint32
	Done         uint32
	NamedRetries int
	// Repeated says that a second error has ruled out a passing fault.
	Repeated bool
	// Doubtful says that a slow download or an outage may be the cause, so that the next turn does not start at Rung.
	Doubtful bool
	// IsGuess says that the next error is no news for the user, who has not made that call.
	IsGuess bool
}

// Start returns the descent of a turn that calls a model. rungs are those of the newest record.
func Start(rungs Rungs, model string, now time.Time) Descent {
	d := Descent{Base: Rung{Model: IDOf(model)}}
	for _, r := range rungs.Current(now) {
		if r.Model == d.Base.Model {
			d.Earlier = r
		}
	}
	if d.Earlier.isWithin(startLife, now) {
		d.Base = d.Base.with(d.Earlier)
		d.Base.At = d.Earlier.At
	}
	d.Rung = d.Base
	return d
}

// LeaveOut leaves files out for the rest of the turn.
func (d *Descent) LeaveOut(files []File) {
	d.Base = d.Base.WithFiles(files)
	d.Rung = d.Rung.WithFiles(files)
}

// choice is what a step knows.
type choice struct {
	*Descent
	*Call
	err *Error
	// older are the files that the rejected call had and that may go.
	older []File
}

// steps are the guesses, in the order of what they cost the user. Each has one turn, and is skipped
// unless it changes the request.
var steps = []struct {
	cause causes
	rung  func(c *choice) Rung
}{
	{byAnything, (*choice).asEarlier},
	{byFiles, func(c *choice) Rung { return c.Base.WithFiles(c.err.filesOfType(c.older)) }},
	{byFiles, func(c *choice) Rung { return c.Base.WithFiles(filter(c.older, isUnanswered)) }},
	{byFiles, func(c *choice) Rung { return c.Base.WithFiles(c.Files) }},
	{byMarks, func(c *choice) Rung { return c.withMarks(breakpoints.Sent) }},
	{byMarks, func(c *choice) Rung { return c.withMarks(breakpoints.Newest) }},
	{byRoles, func(c *choice) Rung { return c.Base.with(Rung{Roles: c.HasSystemRoles}) }},
	{byExtras, func(c *choice) Rung { return c.inDetail(AsResent) }},
	{byExtras, func(c *choice) Rung { return c.inDetail(PlainButLoop) }},
	{byExtras, func(c *choice) Rung { return c.inDetail(Plain) }},
	{byHistory, func(c *choice) Rung { return c.withoutAll(Cut{}) }}, // there may be several causes
	{byHistory, (*choice).asSent},
	{byHistory, func(c *choice) Rung { return c.withoutAll(c.earlierCut()) }},
	{byHistory, func(c *choice) Rung { return c.withoutAll(c.cutTo(firstCut, false)) }},
	// Any message may be the cause, and a client that sends only new ones cannot remove it.
	{byHistory, func(c *choice) Rung { return c.withoutAll(c.cutTo(lastCut, true)) }},
}

func isUnanswered(f File) bool { return f.Age == Unanswered }

func isNew(f File) bool { return f.Age == New }

// asEarlier has what has helped an earlier turn. An older cut waits for its place among the steps.
func (c *choice) asEarlier() Rung {
	r := c.Base.with(c.Earlier)
	if c.Base.At != 0 && c.err.causes(c.Call) == byAnything {
		r.Cut = c.earlierCut()
	}
	return r
}

func (c *choice) earlierCut() Cut {
	return Cut{AsSent: c.Earlier.AsSent && c.AddsHistory, Tokens: c.Earlier.Tokens}
}

func (c *choice) withMarks(keep breakpoints.Keep) Rung {
	if c.NeedsMarks {
		return c.Base
	}
	return c.Base.with(Rung{Marks: keep})
}

func (c *choice) inDetail(detail Detail) Rung {
	r := c.Base
	r.Detail = detail // it may be higher than that of Base, which may itself be the cause by now
	return r
}

func (c *choice) asSent() Rung {
	r := c.Base
	r.AsSent = c.AddsHistory
	return r
}

func (c *choice) withoutAll(cut Cut) Rung {
	r := c.withMarks(breakpoints.Newest).WithFiles(c.Files).with(Rung{Roles: c.HasSystemRoles, NoOptions: true})
	r.Detail = PlainButLoop
	r.Cut = cut
	return r
}

func (c *choice) cutTo(share float64, alone bool) Cut {
	if c.Tokens == nil {
		return Cut{}
	}
	tokens := uint64(float64(c.Tokens()) * share)
	if tokens == 0 {
		return Cut{}
	}
	return Cut{AsSent: c.AddsHistory, Tokens: tokens, Alone: alone}
}

// Next applies the rung of the next call after an error, and reports whether there is one. An error of
// Call.Apply ends the descent.
func (d *Descent) Next(e *Error, call *Call) (bool, error) {
	causes := e.causes(call)
	if e.IsFinal() || causes == 0 || len(d.Rejected) >= maxCalls {
		return false, nil
	}
	d.Rejected = append(d.Rejected, call.Sum)
	c := &choice{Descent: d, Call: call, err: e}
	c.older = filter(call.Files, func(f File) bool { return f.Age != New && !d.Rung.LeavesOut(f) })
	if found, err := c.tryNamedExtras(); found || err != nil {
		return found, err
	}

	named := e.namedFiles(call.Files)
	// Claude limits the size of each image once a call has many, so the older ones may still be in the way.
	blamesQuestion := len(named) > 0 && !slices.ContainsFunc(named, func(f File) bool { return f.Age != New })
	if blamesQuestion {
		causes &= byFiles
	}
	// The rejection of an earlier turn is as good as a second one.
	isKnown := d.isKnown(named)
	// Our breakpoints get one guess after a plain 500. That is mostly an outage, so a later turn has to confirm it.
	mayBeOutage := causes == byMarks && !markName.MatchString(e.text)
	d.Repeated = d.Repeated || isKnown || mayBeOutage || call.IsDownload || e.Status == 0
	mayBeNewDownload := len(named) == 0 && slices.ContainsFunc(call.Files, isNew) && downloadWord.MatchString(e.text)
	d.Doubtful = !isKnown && (blamesQuestion || mayBeNewDownload || mayBeOutage || call.IsDownload && e.Status == 0)
	if causes&byFiles != 0 && d.NamedRetries < maxNamedRetries && len(named) > 0 {
		found, err := c.try(d.Rung.WithFiles(named), func() {
			d.NamedRetries++
			d.Base = d.Base.WithFiles(named)
		})
		if found || err != nil {
			return found, err
		}
	}
	for i, step := range steps {
		if causes&step.cause == 0 || d.Done&(1<<i) != 0 {
			continue
		}
		found, err := c.try(step.rung(c), func() { d.Done |= 1 << i })
		if found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// isKnown reports whether an earlier turn has needed more than this one has started with, and that covers the named files.
func (d *Descent) isKnown(named []File) bool {
	neededMore := d.Earlier.LosesHistory() || d.Earlier.At != d.Base.At
	return neededMore && !slices.ContainsFunc(named, func(f File) bool { return !d.Earlier.LeavesOut(f) })
}

// tryNamedExtras leaves out what the error names and the model does not miss. That needs no confirmation.
func (c *choice) tryNamedExtras() (bool, error) {
	var named Rung
	if c.err.causes(c.Call) == byAnything {
		named = c.Named.with(Rung{NoOptions: c.err.Names("stream_options")})
	}
	candidates := []Rung{named}
	if markName.MatchString(c.err.text) {
		// A whole message may have the field "cache_control", and only too many of those may be the cause.
		candidates = []Rung{{Marks: breakpoints.Sent}, {Marks: breakpoints.Newest}, named}
	}
	for _, more := range candidates {
		r := c.Rung.with(more)
		isUntried, err := c.isUntried(r)
		if err != nil {
			return false, err
		}
		if isUntried {
			c.Base = c.Base.with(more)
			c.Rung, c.IsGuess = r, false
			return true, nil
		}
	}
	return false, nil
}

// isUntried applies a rung, and reports whether the provider has yet to reject that call.
func (c *choice) isUntried(r Rung) (bool, error) {
	sum, err := c.Apply(r)
	return sum != 0 && !slices.Contains(c.Rejected, sum), err
}

// try reports whether r is worth a call. The first such call is the same request instead, so that an error
// which passes by itself costs nothing. Otherwise try calls done.
func (c *choice) try(r Rung, done func()) (bool, error) {
	isUntried, err := c.isUntried(r)
	if err != nil {
		return false, err
	}
	if isUntried && !c.Repeated {
		c.Repeated, c.IsGuess = true, true
		_, err = c.Apply(c.Rung)
		return err == nil, err
	}
	done()
	if isUntried {
		c.Rung = r
		// Without the older files, the error may be that of a new one.
		c.IsGuess = !c.Base.with(Rung{Files: r.Files}).covers(r)
	}
	return isUntried, nil
}

// Accepted returns the rungs for the record of the reply. rungs are those that Start has got, and needed
// is the result of Rung.Needed for the call.
func (d *Descent) Accepted(rungs Rungs, needed []ID, now time.Time) Rungs {
	if len(rungs)+len(d.Rejected)+len(needed) == 0 {
		return nil
	}
	r := d.Rung
	r.Files = needed
	// After a cut, any message may have been the cause.
	if r.LosesHistory() {
		r = d.Base
		r.Cut = Cut{AsSent: d.Rung.AsSent}
	}
	if d.Rung.Tokens > 0 {
		r.Tokens = max(d.Rung.Tokens, leastTokens)
	}
	r.Files = r.Files[:min(len(r.Files), maxFiles)]
	// Turns that find nothing new do not prolong a rung.
	if r.At == 0 || !d.Earlier.covers(r) {
		r.At = now.UnixMilli()
		if d.Doubtful {
			r.At = now.Add(-startLife - maxClockOffset).UnixMilli()
		}
	}
	rungs = slices.DeleteFunc(rungs.Current(now), func(other Rung) bool { return other.Model == r.Model })
	if (Rung{}).covers(r) {
		return rungs
	}
	return append(Rungs{r}, rungs...).Current(now)
}
