package httpd

import (
	"fmt"
	"strings"

	"github.com/fastpaca/context-store/internal/ops"
)

// requestLog writes the lines of the request path. Each names its route and context, none any content.
type requestLog struct {
	*ops.Logger
	overloads *rejectionRate
}

func newRequestLog(log *ops.Logger) requestLog { return requestLog{log, new(rejectionRate)} }

// appended logs a successful append, at debug: one line per write would cost more than the write. id is not
// kept.
func (l requestLog) appended(id []byte, firstSeq uint64, count int, version uint64) {
	l.Line(ops.LevelDebug, "append").Bytes("context_id", id).Uint("seq", firstSeq).Int("count", int64(count)).
		Uint("version", version).Send("appended")
}

// failed logs an answer of 500 and above, at warn: all but 500 are the node protecting itself.
func (l requestLog) failed(r route, id []byte, status int, code string) {
	// An overloaded node rejects thousands of requests a second.
	if code == "overloaded" && !l.overloads.allow(l.Logger, "log", "request_failed") {
		return
	}
	l.Line(ops.LevelWarn, "request_failed").Str("route", r.String()).Bytes("context_id", id).
		Int("status", int64(status)).Str("error", code).Send("a request failed with a server error")
}

// panicked logs a bug with its stack.
func (l requestLog) panicked(r route, id []byte, value any, stack []byte) {
	l.Panicked(r.String(), id, value, stack)
}

// Printf takes what fasthttp has to say about single connections, at debug. Its errors quote what they could
// not parse, which may be a header with the API key or, where lengths do not fit, a piece of a body: they are
// cut at the first quote.
func (l requestLog) Printf(format string, args ...any) {
	if !l.Enabled(ops.LevelDebug) {
		return
	}
	shown := make([]any, len(args))
	for i, arg := range args {
		if err, ok := arg.(error); ok {
			arg, _, _ = strings.Cut(err.Error(), `"`)
		}
		shown[i] = arg
	}
	l.Line(ops.LevelDebug, "http").Send(fmt.Sprintf(format, shown...))
}

// featureFailed logs an error of a feature that is not a response of the store.
func (l requestLog) featureFailed(r route, id []byte, err error) {
	l.Line(ops.LevelError, "request_failed").Str("route", r.String()).Bytes("context_id", id).Err(err).
		Send("a request failed with an unexpected error")
}
