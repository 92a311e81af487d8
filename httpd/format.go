package httpd

import (
	"strings"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/valyala/fasthttp"
)

// renderings are the values of the parameter format.
var renderings = message.Formats()

// queryRendering reads the parameters format, cache and thinking. An empty Format stands for
// messages as they were stored. On a bad value it writes the error and returns false.
func queryRendering(ctx *fasthttp.RequestCtx) (o message.Options, ok bool) {
	var buf [64]byte
	_, query := target(ctx)
	value, n := parameter(&buf, query, "format")
	for _, name := range renderings {
		if string(value) == name {
			o.Format = name
		}
	}
	if n > 1 || len(value) > 0 && o.Format == "" {
		writeError(ctx, errInvalidQuery, `parameter "format" must be one of `+strings.Join(renderings, ", ")+
			"; omit it to get the messages as stored")
		return o, false
	}
	value, n = parameter(&buf, query, "thinking")
	if o.KeepThinking = string(value) == "keep"; n > 1 || len(value) > 0 && !o.KeepThinking {
		writeError(ctx, errInvalidQuery, `parameter "thinking" must be keep, given once; by default, thinking that is no longer valid is omitted`)
		return o, false
	}
	o.Cache, ok = queryFlag(ctx, "cache")
	return o, ok
}
