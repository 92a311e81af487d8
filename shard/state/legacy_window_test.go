package state

import (
	"strconv"
	"sync"
)

// Append appends the whole answer, a JSON object.
func (w *Window) Append(dst []byte) []byte {
	dst = append(dst, `{"version":`...)
	dst = strconv.AppendUint(dst, w.Version, 10)
	dst = append(dst, `,"messages":[`...)
	dst = append(w.AppendMessages(dst), ']')
	return append(w.AppendFacts(dst), '}')
}

// windows keeps the memory of windows between reads.
var windows = sync.Pool{New: func() any { return new(Window) }}

// AppendWindow appends the JSON of the LLM context: the window, cut to ceiling tokens for this
// call. ceiling 0 means the context's budget. Where the least that a window can be is larger, that
// is served, and the answer says so.
func (v *View) AppendWindow(dst []byte, ceiling uint64) []byte {
	w := windows.Get().(*Window)
	v.Window(ceiling, w)
	dst = w.Append(dst)
	w.Reset()
	windows.Put(w)
	return dst
}
