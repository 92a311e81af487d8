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
	kept, index := d.Kept(), 0
	dst = append(dst, `"messages":[`...)
	w.Each(func(json []byte) {
		if index > kept {
			dst = append(dst, ',')
		}
		if index >= kept {
			dst = append(dst, json...)
		}
		index++
	})
	return append(dst, ']')
}
