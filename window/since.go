package window

import "github.com/fastpaca/context-store/internal/message"

// AppendChanged is AppendMessages without the messages that the caller holds already. It adds all
// messages to d.
func (w *Window) AppendChanged(dst []byte, d *message.Delta) []byte {
	if w.render.Format != "" {
		w.render.Since = d
		return w.appendRendered(dst)
	}
	w.Each(d.Add)
	return w.AppendStoredFrom(dst, d.Kept(), func(json []byte) []byte { return json })
}

// AppendStoredFrom appends the field "messages" of a window without a format. It leaves out the first
// kept messages, and passes each other one through edit.
func (w *Window) AppendStoredFrom(dst []byte, kept int, edit func(json []byte) []byte) []byte {
	index := 0
	dst = append(dst, `"messages":[`...)
	w.Each(func(json []byte) {
		if index > kept {
			dst = append(dst, ',')
		}
		if index >= kept {
			dst = append(dst, edit(json)...)
		}
		index++
	})
	return append(dst, ']')
}
