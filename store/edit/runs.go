package edit

import (
	"bytes"
	"math"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/run"
)

func (f *Finder) live() run.Live {
	return run.Live{Edits: f.View.Ext.Edits, Last: f.View.Last, Key: f.key}
}

// foundRun is findSent for a whole reply, whose run has the step seq.
func (p *Plan) foundRun(i int, seq uint64, skip bool) (found, error) {
	steps, err := p.stepsWith(seq)
	if err != nil {
		return found{}, err
	}
	f := found{seq: steps[len(steps)-1], live: true, same: skip}
	// A run with more bytes is another message, even if it escapes every character.
	left := len(`\u0000`) * len(p.body.Message(i).Fields)
	tokens := uint64(0)
	for _, step := range steps {
		stored, err := p.read(step)
		if err != nil {
			return f, err
		}
		count, _, _ := state.StoredFacts(stored)
		tokens += uint64(count)
		left -= len(jsonscan.Lookup(stored, "parts"))
		if left < 0 && !skip {
			return f, nil
		}
	}
	f.tokens = uint32(min(tokens, math.MaxInt32))
	if skip {
		return f, nil
	}
	whole, err := run.AppendSteps(nil, steps, p.read)
	f.same = err == nil && p.isStored(i, whole)
	return f, err
}

// findSentStep returns the live step that message i of the body is a version of. seq is 0 if there
// is none.
func (p *Plan) findSentStep(i int) (seq uint64, err error) {
	sent := p.sentMark(i)
	if sent.ID == "" {
		return 0, nil
	}
	continues := i > 0 && sent.Follows(p.sentMark(i-1))
	if !continues {
		p.liveSteps, err = p.stepsByNumber(sent.ID)
	}
	return p.liveSteps[sent.Step], err
}

// sentMark returns the mark of message i of the body, which is zero if it is no step.
func (p *Plan) sentMark(i int) run.Mark { return run.MarkInFields(p.body.Message(i).Fields) }

// isAmongSteps reports whether the body has other steps of the run of its message i.
func (p *Plan) isAmongSteps(i int) bool {
	sent := p.sentMark(i)
	if sent.ID == "" {
		return false
	}
	return i > 0 && sent.Follows(p.sentMark(i-1)) || i+1 < p.body.Len() && p.sentMark(i+1).Follows(sent)
}

// stepsByNumber returns the seqs of the steps of the live run with this id.
func (f *Finder) stepsByNumber(id string) (map[uint64]uint64, error) {
	newest, err := f.Find(id)
	if newest == 0 {
		return nil, err
	}
	steps, err := f.stepsWith(newest)
	if err != nil {
		return nil, err
	}
	seqs := map[uint64]uint64{}
	for _, seq := range steps {
		key, err := f.key(seq)
		if err != nil {
			return nil, err
		}
		if key.Step > 0 {
			seqs[uint64(key.Step-1)] = seq
		}
	}
	return seqs, nil
}

// stepsWith returns the steps of the live run that seq belongs to, in order, or else only seq.
func (f *Finder) stepsWith(seq uint64) ([]uint64, error) {
	place, isLive := f.View.Ext.Edits.Place(seq)
	if !isLive || seq > f.View.Last {
		return []uint64{seq}, nil
	}
	// A message that is lost or corrupt must stay removable by its seq.
	if _, err := f.key(seq); err != nil {
		return []uint64{seq}, nil
	}
	span, err := f.live().SpanAt(place)
	return f.live().Seqs(span), err
}

// remove plans to take live messages out of the live view.
func (p *Plan) remove(seqs []uint64) error {
	p.change.Removed = append(p.change.Removed, seqs...)
	for _, seq := range seqs {
		if err := p.editCopy(p.summary, seq, state.Message{}); err != nil {
			return err
		}
	}
	return nil
}

// ReplaceStep plans to put the first message of the body in the place of the live message seq. The
// other steps of its run stay. A second message of the body is the result of WholeCopyWith.
func (p *Plan) ReplaceStep(seq uint64) error {
	p.write(0, seq)
	return p.editCopy(p.summary, seq, p.body.Message(p.body.Len()-1))
}

// WholeCopyWith is for a summary that has a run as one message, from a compaction of the live view.
// It returns that copy with step in the place of the live message seq, or nil if there is none.
func (p *Plan) WholeCopyWith(seq uint64, step []byte) ([]byte, error) {
	copies := p.summary.named(idOf(step))
	if len(copies) != 1 {
		return nil, nil
	}
	head := p.View.Ext.Head
	place, _ := p.View.Ext.Edits.Place(seq)
	_, isStep := run.MarkOf(head.SummaryMsgs()[copies[0]].JSON)
	if isStep || place > head.SummaryTo {
		return nil, nil
	}
	covered := p.live()
	covered.Last = head.SummaryTo
	span, err := covered.SpanAt(place)
	if err != nil || span.First == span.Last {
		return nil, err
	}
	whole, err := run.AppendSteps(nil, covered.Seqs(span), func(at uint64) ([]byte, error) {
		if at == seq {
			return step, nil
		}
		return p.read(at)
	})
	if err != nil {
		return nil, err
	}
	return jsonscan.ParseFields(whole).Without(message.ServerFields...).Encode(), nil
}

// AppendStep plans to append the first message of the body.
func (p *Plan) AppendStep() { p.write(0, 0) }

// StepsBefore returns from the log the steps that lead up to one, in their newest versions. It
// returns none if one is missing, or if the run has a live step below the seq keptBelow.
func (f *Finder) StepsBefore(last run.Mark, keptBelow uint64) ([][]byte, error) {
	seqs, err := f.Candidates(last.ID)
	if err != nil {
		return nil, err
	}
	steps := make([][]byte, last.Step)
	size := 0
	for _, seq := range seqs {
		stored, err := f.read(seq)
		if err != nil {
			return nil, err
		}
		m, _ := run.MarkOf(stored)
		if m.ID == last.ID && seq < keptBelow && f.isLive(seq) {
			return nil, nil
		}
		if m.ID != last.ID || m.Step >= last.Step || steps[m.Step] != nil {
			continue
		}
		size += len(stored)
		if size > run.MaxBytes {
			return nil, run.ErrTooLarge
		}
		steps[m.Step] = bytes.Clone(stored)
	}
	if slices.ContainsFunc(steps, func(step []byte) bool { return step == nil }) {
		return nil, nil
	}
	return steps, nil
}
