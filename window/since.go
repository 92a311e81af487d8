package window

import "github.com/fastpaca/context-store/internal/message"

// AppendChanged is AppendMessages for stored messages, without those that the caller holds already.
// It adds all messages to d.
func (w *Window) AppendChanged(dst []byte, d *message.Delta) []byte {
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
