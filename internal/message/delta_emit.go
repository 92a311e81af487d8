package message

import (
	"iter"
	"sort"

	"github.com/zeebo/xxh3"
)

// script is the part of a plan that writes one output.
type script struct {
	out      *output
	ops      []op
	literal  []byte
	messages [][]byte // the stored ones, from the first of its segment on
}

// scripts yields the index and the script of each output from first on.
func (r *Renderer) scripts(plan *Plan, first int) iter.Seq2[int, *script] {
	return func(yield func(int, *script) bool) {
		k := sort.Search(len(plan.segments), func(k int) bool { return int(plan.segments[k].end.outputs) > first })
		from := plan.start(k)
		ops, literal := plan.ops[from.ops:], plan.literal[from.literal:]
		var s script
		for ; k < len(plan.segments); k++ {
			to := plan.segments[k].end
			s.messages = r.messages[from.keys:]
			for i := int(from.outputs); i < int(to.outputs); i++ {
				s.out = &plan.outputs[i]
				s.ops, s.literal = ops[:s.out.ops], literal
				if i >= first && !yield(i, &s) {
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

// writeMarked writes output i with its marks. Call it in order, for at least all that m changes.
func (s *script) writeMarked(dst []byte, i int, m *marking) []byte {
	start := len(dst)
	dst = s.write(dst)
	if m.changes(i, s.out) {
		dst = m.apply(dst, start, i, s.out)
	}
	return dst
}

// cites reports whether a message may have citations. To correct those, emit needs the whole text.
func (p *Plan) cites() bool {
	for i := range p.outputs {
		if p.outputs[i].cites {
			return true
		}
	}
	return false
}

// emitChanges is emit without the messages that d keeps. The plan remembers their checksums, so
// they are not written at all. It must have no citations.
func (r *Renderer) emitChanges(dst []byte, plan *Plan, marks marking, d *Delta) []byte {
	first := 0 // the index of the first message
	if len(plan.outputs) > 0 && plan.outputs[0].apart {
		for i, s := range r.scripts(plan, 0) {
			dst = append(dst, `"system":`...)
			dst = s.writeMarked(dst, i, &marks)
			dst = append(dst, ',')
			break
		}
		first = 1
	}
	dst, firstWritten := r.addChecksums(dst, plan, first, marks, d)

	firstSent := first + d.Kept()
	dst = append(dst, `"messages":[`...)
	for i, s := range r.scripts(plan, min(firstWritten, firstSent)) {
		switch {
		case i > firstSent:
			dst = append(dst, ',')
			dst = s.writeMarked(dst, i, &marks)
		case i == firstSent:
			dst = s.writeMarked(dst, i, &marks)
		case marks.changes(i, s.out): // only so that marks counts those that it drops
			dst = s.writeMarked(dst, i, &marks)[:len(dst)]
		}
	}
	return append(dst, ']')
}

// addChecksums adds the outputs from first on to d. It writes those without a checksum behind dst,
// and removes them again. firstWritten is the index of the first of them.
func (r *Renderer) addChecksums(dst []byte, plan *Plan, first int, marks marking, d *Delta) (_ []byte, firstWritten int) {
	for firstWritten = first; firstWritten < len(plan.outputs); firstWritten++ {
		out := &plan.outputs[firstWritten]
		if out.sum == 0 || marks.changes(firstWritten, out) {
			break
		}
		d.addChecksum(out.sum)
	}
	end := len(dst)
	for i, s := range r.scripts(plan, firstWritten) {
		sum, marked := s.out.sum, marks.changes(i, s.out)
		if sum == 0 || marked {
			dst = s.writeMarked(dst, i, &marks)
			sum = xxh3.Hash(dst[end:])
			dst = dst[:end]
		}
		if !marked {
			s.out.sum = sum
		}
		d.addChecksum(sum)
	}
	return dst, firstWritten
}
