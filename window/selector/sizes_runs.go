package selector

import (
	"bytes"
	"fmt"
	"math/bits"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// run is a message that holds several steps, as the AI SDK stores a whole tool loop. Immutable.
type run struct {
	list  message.Span // its parts in its JSON, with the brackets
	field string       // the name of that list
	steps []runStep

	before, after []byte // its JSON around the parts
}

// runStep is one step of a run as a message of its own, with the seq of the run. A large one lacks
// its JSON, which the memo would keep in memory.
type runStep struct {
	ring.HeadMsg
	parts stretch // the indexes of its parts in the run

	opening []byte       // its JSON before the parts
	raw     message.Span // its parts in the JSON of the run
}

// stepClosing is the JSON of a step after its parts.
const stepClosing = "]}"

// build returns the JSON of t from that of its run.
func (t *runStep) build(run []byte) []byte {
	return slices.Concat(t.opening, t.raw.Of(run), []byte(stepClosing))
}

func (t *runStep) size() int { return len(t.opening) + t.raw.To - t.raw.From + len(stepClosing) }

// runAt returns the message at pos as a run, or nil if it has only one step.
func (s *sizes) runAt(pos int) *run {
	if s.s.Hole(pos) {
		return nil
	}
	flags := s.s.Flags(pos)
	onePart := len(s.s.AuxOn(pos)) == 0
	onlyResults := flags&(ring.FlagToolCall|ring.FlagToolResult) == ring.FlagToolResult
	if (onePart || onlyResults) && s.known(pos, flags) {
		return nil // most messages need no look at their JSON
	}
	if !s.holdsSteps(pos) {
		return nil
	}
	return s.splitAt(pos)
}

// splitAt is runAt for a message that has to be read.
func (s *sizes) splitAt(pos int) *run {
	key := s.keyAt(pos, memoRun)
	if e := s.opt.Memo.get(key); e != nil {
		return e.run
	}
	msg := s.messageToRemember(pos)
	r := s.split(&msg)
	if s.opt.Memo != nil {
		s.opt.Memo.put(key, key.seq, memoEntry{run: r})
	}
	return r
}

// split is splitAt without the memo.
func (s *sizes) split(msg *ring.HeadMsg) *run {
	m := &s.msg
	if !s.read(msg.JSON) || m.Role != message.RoleAssistant {
		return nil
	}
	r := &run{list: m.Content, field: "parts"}
	if fieldOf(msg.JSON, "content") == r.list {
		r.field = "content"
	}
	if isOneList(m, msg.JSON) {
		r.steps = s.findSteps()
	} else {
		r.field = "toolInvocations"
		r.list = fieldOf(msg.JSON, r.field)
		r.steps = numberedSteps(m, msg.JSON, r.list)
	}
	onlySteers := len(r.steps) == 1 && m.IsSteering(0)
	if len(r.steps) < 2 && !onlySteers {
		return nil
	}
	r.before = slices.Clone(msg.JSON[:r.list.From+len("[")])
	r.after = slices.Clone(msg.JSON[r.list.To:])
	s.countSteps(msg, r.steps)
	for i := range r.steps {
		step := &r.steps[i]
		role := "assistant"
		if m.IsSteering(step.parts.lo) {
			role = "user"
		}
		step.raw = message.Span{From: m.Parts[step.parts.lo].Raw.From, To: m.Parts[step.parts.hi-1].Raw.To}
		step.Seq = msg.Seq
		step.opening = fmt.Appendf(nil, `{"seq":%d,"role":%q,`, msg.Seq, role)
		// The text beside the list is served with any step, and so belongs to the one that goes last.
		if i == len(r.steps)-1 && r.list != m.Content && !m.Content.None() {
			step.opening = fmt.Appendf(step.opening, `"content":%s,`, m.Content.Of(msg.JSON))
		}
		step.opening = fmt.Appendf(step.opening, `%q:[`, r.field)
	}
	for i := range r.steps {
		step := &r.steps[i]
		step.JSON = step.build(msg.JSON)
		s.Describe(&step.HeadMsg) // overwrites m
		if len(step.JSON) >= ring.LargeMessage && s.opt.Memo != nil {
			step.JSON = nil
		}
	}
	return r
}

// partsOf returns the parts in the JSON of one of its steps, separated by commas.
func (r *run) partsOf(step []byte) []byte {
	fields := jsonscan.ValidObject(step, 0)
	for fields.Next() {
		if jsonscan.Equal(fields.Key(), r.field) {
			break // it is the last
		}
	}
	return step[fields.Start()+len("[") : len(step)-len(stepClosing)]
}

func fieldOf(json []byte, name string) message.Span {
	return message.Lookup(json, message.Span{To: len(json)}, name)
}

// numberedSteps divides the calls that AI SDK 4 keeps in a list beside the text. Each has the number
// of its step; calls without one are parallel.
func numberedSteps(m *message.Message, json []byte, list message.Span) (steps []runStep) {
	var last []byte
	for i, p := range m.Parts {
		if p.Raw.From < list.From || p.Raw.To > list.To {
			continue
		}
		number := message.Lookup(json, p.Raw, "step").Of(json)
		if len(steps) == 0 || !bytes.Equal(number, last) {
			steps = append(steps, runStep{parts: stretch{lo: i}})
		}
		steps[len(steps)-1].parts.hi = i + 1
		last = number
	}
	return steps
}

// isOneList reports whether the parts of m are exactly the elements of one array in its JSON.
func isOneList(m *message.Message, json []byte) bool {
	if m.Content.None() || json[m.Content.From] != '[' {
		return false
	}
	i := 0
	for each := jsonscan.ValidArray(json, m.Content.From); each.Next(); i++ {
		if i == len(m.Parts) || m.Parts[i].Raw.From != each.Start() {
			return false
		}
	}
	return i == len(m.Parts)
}

// findSteps divides the parts of s.msg. A step begins where the model was called again: at the AI
// SDK's "step-start", or in a message without these marks, once all calls have their results. The
// final reply is a step too, and so are the parts that outlast steps.
func (s *reader) findSteps() []runStep {
	m := &s.msg
	marked := slices.ContainsFunc(m.Parts, isStepStart)
	reply, replied := finalReplyOf(m)
	var steps []runStep
	first := 0
	loops := false   // any step has a call
	called := false  // the step has a call
	running := false // one of its calls will get its result in its own part
	s.need.reset()   // the calls that wait for a result in another part
	// What follows the last tool without being a reply, such as a lone mark, stays with that tool.
	for i := 0; i < reply || i == reply && replied; i++ {
		p := &m.Parts[i]
		var begins bool
		switch {
		case isStepStart(*p):
			begins = true
		case i == reply:
			begins = !running
		case !marked:
			// Parts that hold their results are parallel calls, unless the model speaks in between.
			speaks := p.Kind == message.KindText || p.Kind == message.KindReasoning
			begins = speaks || p.Kind == message.KindCall || p.Shape == message.Responses && p.Kind != message.KindResult
		}
		apart := i > first && (m.IsSteering(i) || outlastsSteps(m, i-1))
		if (begins && called || apart) && s.need.len() == 0 {
			steps = append(steps, runStep{parts: stretch{first, i}})
			first, called, running = i, false, false
		}
		switch p.Kind {
		case message.KindCall:
			s.need.add(p.ID)
		case message.KindResult:
			if !s.need.remove(p.ID) && p.ID == 0 {
				s.need.removeOldest()
			}
			// A provider's shape has a result in the reply only if the tool ran inside that call.
			// Items of Responses are in one message only if the application has put them there.
			called = called || p.Shape == message.Own || p.Shape == message.Responses && p.ID != 0
		case message.KindOther:
			// A program of Responses, its calls and its output are one step.
			if ties := m.Ties(i); ties.Program != 0 {
				s.need.add(ties.Program)
			} else if ties.Ends {
				s.need.remove(ties.Caller)
			}
		case message.KindCallResult:
			called = called || p.Shape == message.AISDK
			running = running || p.Open
		}
		loops = loops || called
	}
	if !loops && !isSteered(m) {
		return nil
	}
	return append(steps, runStep{parts: stretch{first, len(m.Parts)}})
}

func isStepStart(p message.Part) bool {
	return p.Kind == message.KindMarker && p.Shape == message.AISDK
}

// outlastsSteps reports whether part i may stay when the steps around it go: words of the user, or a
// provider's summary of the conversation.
func outlastsSteps(m *message.Message, i int) bool {
	return m.IsSteering(i) || m.Parts[i].Kind == message.KindCompaction || m.ReplacesEarlier(i)
}

func isSteered(m *message.Message) bool {
	for i := range m.Parts {
		if m.IsSteering(i) {
			return true
		}
	}
	return false
}

// precedesReply reports whether part i is no part of a final reply.
func precedesReply(m *message.Message, i int) bool {
	p := &m.Parts[i]
	if p.Shape != message.Responses {
		return isTool(p.Kind) || m.IsSteering(i)
	}
	// The items after a search at OpenAI need the reasoning before it, so all these stay together.
	return p.ID != 0 && (p.Kind == message.KindCall || p.Kind == message.KindResult) || m.Ties(i).Ends
}

// finalReplyOf returns the index of the part after the last step of m, and whether there is a text
// from there on.
func finalReplyOf(m *message.Message) (first int, replied bool) {
	for first = len(m.Parts); first > 0 && !precedesReply(m, first-1); first-- {
		p := &m.Parts[first-1]
		replied = replied || p.Kind == message.KindText && !p.Empty
	}
	return first, replied
}

// countSteps divides the tokens of msg, which is in s.msg, among its steps.
func (s *sizes) countSteps(msg *ring.HeadMsg, steps []runStep) {
	tokens := uint64(msg.Tokens)
	// The final reply has the size of the thinned message, which takes its place in time.
	last := &steps[len(steps)-1]
	if reply, _ := finalReplyOf(&s.msg); last.parts.lo == reply {
		tokens = s.tokensBefore(msg, reply)
		last.Tokens = msg.Tokens - uint32(tokens)
		steps = steps[:len(steps)-1]
	}
	if len(steps) == 1 { // the usual reply with a tool needs no tokenizer
		steps[0].Tokens = uint32(tokens)
		return
	}
	// Bytes would mislead: a step full of numbers has three times the tokens of one with prose.
	through := make([]uint64, len(steps))
	var all uint64
	for i, step := range steps {
		weight := 0
		for part := step.parts.lo; part < step.parts.hi; part++ {
			weight += s.countPart(part)
		}
		// The text that AI SDK 4 has beside its calls comes before them in the parts.
		for part := 0; i == len(steps)-1 && part < steps[0].parts.lo; part++ {
			weight += s.countPart(part)
		}
		all += uint64(max(weight, 1))
		through[i] = all
	}
	var given uint64
	for i := range steps {
		high, low := bits.Mul64(through[i], tokens)
		share, _ := bits.Div64(high, low, all)
		steps[i].Tokens = uint32(share - given)
		given = share
	}
}
