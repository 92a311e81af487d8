package state

import (
	"strconv"

	"github.com/fastpaca/context-store/shard/state/legacy"
)

var absences = [...]string{
	legacy.OverBudget: "budget",
	legacy.Incomplete: "incomplete",
	legacy.Summarized: "summary",
	legacy.Trimmed:    "policy",
	legacy.Edited:     "edited",
}

// AppendLeftOut appends the member left_out, with a comma before it: why the model does not get the
// other messages of the history. w is a window of v.
func (v *View) AppendLeftOut(dst []byte, w *Window) []byte {
	segments := w.plan.Segments()
	if w.units {
		segments = w.s.Segments()
	}
	dst = append(dst, `,"left_out":[`...)
	for i, a := range legacy.Explain(&v.View, v.Ext.window(&v.Header), v.options(), segments, v.Summarized()) {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = strconv.AppendUint(append(dst, `{"from_seq":`...), a.From, 10)
		dst = strconv.AppendUint(append(dst, `,"to_seq":`...), a.To, 10)
		dst = append(append(append(dst, `,"reason":"`...), absences[a.Why]...), `"}`...)
	}
	return w.appendShortened(append(dst, ']'))
}

var reductions = [...]string{
	legacy.Shortened: "max_tool_result_tokens",
	legacy.Cleared:   "keep_tool_results",
	legacy.Thinned:   "budget",
}

// appendShortened appends the field shortened, with a comma before it: the messages that are served
// with fewer tokens than the history has. It appends nothing if there are none.
func (w *Window) appendShortened(dst []byte) []byte {
	if !w.units {
		return dst
	}
	before, end := `,"shortened":[`, ""
	w.s.Reductions(func(seq uint64, how legacy.Reduction) {
		dst = strconv.AppendUint(append(append(dst, before...), `{"seq":`...), seq, 10)
		dst = append(append(append(dst, `,"reason":"`...), reductions[how]...), `"}`...)
		before, end = ",", "]"
	})
	return append(dst, end...)
}
