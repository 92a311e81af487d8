package httpd

import (
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/window"
	"github.com/valyala/fasthttp"
)

// With the parameter since, a window lacks the messages that the caller holds already, and ends
// with the fields "kept" and "window_id". message.Delta describes the id.

// queryDelta reads the parameter since. It returns nil if the request lacks it. No value is an
// error, because a doubtful one only makes the window complete.
func queryDelta(ctx *fasthttp.RequestCtx) *message.Delta {
	var buf [64]byte
	_, query := target(ctx)
	switch id, count := parameter(&buf, query, "since"); count {
	case 0:
		return nil
	case 1:
		return message.NewDelta(id)
	}
	return message.NewDelta(nil)
}

// beginChanges is beginWindow without the messages that the caller holds.
func beginChanges(dst []byte, w *window.Window, delta *message.Delta) []byte {
	dst = openWindow(dst, w)
	dst = w.AppendChanged(dst, delta)
	return w.AppendFacts(dst)
}

// trimResponse applies the parameter since to the complete window in the response.
func trimResponse(ctx *fasthttp.RequestCtx) {
	delta := queryDelta(ctx)
	if delta == nil {
		return
	}
	defer delta.Release()
	complete := ctx.Response.Body()
	// The body may be the response's own buffer, so the result goes into a new one.
	trimmed := delta.Trim(complete[:len(complete)-1], 0)
	dst := append(room(nil, len(trimmed)), trimmed...)
	dst = delta.AppendFields(dst)
	ctx.Response.SetBodyRaw(append(dst, '}'))
}
