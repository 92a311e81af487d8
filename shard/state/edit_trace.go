package state

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// EditBefore returns the newest edit that has written seq or an earlier message, if the context
// remembers one. Its Gone lacks the messages that an earlier edit is known to have removed.
func (v *View) EditBefore(seq uint64) (edit EditTrace, known bool) {
	if v.Ext.Edited == nil {
		return edit, false
	}
	traces := v.Ext.Edited.Traces
	for i, t := range slices.Backward(traces) {
		if t.First == 0 || t.First > seq {
			continue
		}
		var earlier []ring.Range
		for _, other := range traces[:i] {
			earlier = append(earlier, other.Gone...)
		}
		t.Gone = ring.Without(ring.Union(t.Gone, nil), ring.Union(earlier, nil))
		return t, true
	}
	return edit, false
}
