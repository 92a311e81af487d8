package message

import (
	"iter"

	"github.com/zeebo/xxh3"
)

// script is the part of a plan that writes one output.
type script struct {
	out      *output
	ops      []op
	literal  []byte
	messages [][]byte // the stored ones, from the first of its segment on
}

// scripts yields the index and the script of each output.
func (r *Renderer) scripts(plan *Plan) iter.Seq2[int, *script] {
	return func(yield func(int, *script) bool) {
		var s script
		ops, literal := plan.ops, plan.literal
		var from counts
		for k := range plan.segments {
			to := plan.segments[k].end
			s.messages = r.messages[from.keys:]
			for i := int(from.outputs); i < int(to.outputs); i++ {
				s.out = &plan.outputs[i]
				s.ops, s.literal = ops[:s.out.ops], literal
				if !yield(i, &s) {
					return
				}
				for _, op := range s.ops {
					literal = literal[op.literal:]
				}
				ops = ops[s.out.ops:]
			}
			from = to
		}
	}
}

func (s *script) write(dst []byte) []byte {
	literal := s.literal
	for _, op := range s.ops {
		dst = append(dst, literal[:op.literal]...)
		literal = literal[op.literal:]
		if op.to > 0 {
			dst = append(dst, s.messages[op.message][op.from:op.to]...)
		}
	}
	return dst
}

// sendsScriptsUnchanged reports whether each output is exactly what its script writes. In Claude's
// formats, emit adjusts a message to the rest of the window, and needs all of it.
func (r *Renderer) sendsScriptsUnchanged(marks *marking) bool {
	return !marks.active && r.to.marks != anthropicMarks && r.to.marks != bedrockMarks
}

// emitChanges is emit without the messages that d keeps. The plan remembers their checksums, so
// they are not written at all. It requires sendsScriptsUnchanged.
func (r *Renderer) emitChanges(dst []byte, plan *Plan, d *Delta) []byte {
	first := 0 // the index of the first message
	for _, s := range r.scripts(plan) {
		if s.out.apart {
			dst = append(dst, `"system":`...)
			dst = s.write(dst)
			dst = append(dst, ',')
			first = 1
			continue
		}
		if s.out.sum == 0 {
			start := len(dst)
			dst = s.write(dst)
			s.out.sum = xxh3.Hash(dst[start:])
			dst = dst[:start]
		}
		d.addChecksum(s.out.sum)
	}

	firstSent := first + d.Kept()
	dst = append(dst, `"messages":[`...)
	for i, s := range r.scripts(plan) {
		if i > firstSent {
			dst = append(dst, ',')
		}
		if i >= firstSent {
			dst = s.write(dst)
		}
	}
	return append(dst, ']')
}
