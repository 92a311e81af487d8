package httpd

import (
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// createForAppend creates the context of an append with create=true whose body, text, has settings
// in the field "context". Without settings the append creates it by itself. If ok is false the
// error response is written, or the request goes to another node.
func (s *Server) createForAppend(ctx *fasthttp.RequestCtx, w *work, text []byte) (ok bool) {
	if !w.creates || !w.parser.Ignored() || w.parser.Settings(utf.CutMark(text)) == nil {
		return true
	}
	if w.forwarded && w.rules < state.RulesKeep {
		// The sender may be an older node, which passes on the settings of a token. The append
		// stays accepted, as by that node.
		return true
	}
	guards := w.parser.Guards()
	return s.createFor(ctx, w, &guards, text)
}

// dropTokenSettings is a precheck of writes. A token may create its context, but not choose the
// settings: metadata decides whose list the context is in, and which other tokens reach it.
func (s *Server) dropTokenSettings(ctx *fasthttp.RequestCtx, w *work) bool {
	if w.who.Grant == nil {
		return true
	}
	if text := w.parser.WithoutSettings(utf.CutMark(ctx.Request.Body())); text != nil {
		ctx.Request.SetBodyRaw(text)
		setIgnored(ctx, [][]byte{[]byte("context")})
	}
	return true
}
