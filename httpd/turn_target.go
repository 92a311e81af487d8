package httpd

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/turn"
)

// A turn lasts as long as the model takes, and its context may be purged and created again for
// another user meanwhile. A version does not tell the two apart, since both count from 0. So each
// write of a turn has the precondition turn.GuardParameter, which is checked like that of a fork
// (fork_target.go). An import has the same problem, so its routes accept the precondition from
// clients, which get its value with incarnationParameter.

// incarnationParameter adds the field "incarnation" to the context in a response.
const incarnationParameter = "incarnation"

// incarnationOf returns turn.State.Incarnation.
func incarnationOf(v *state.View) string {
	return strconv.FormatInt(v.CreatedMs(), 10) + "." + strconv.FormatUint(v.Ext.Born, 10)
}

// appendIncarnation appends the field "incarnation" to an object that lacks its closing brace.
func appendIncarnation(dst []byte, v *state.View) []byte {
	return jsonscan.AppendQuoted(append(dst, `,"incarnation":`...), incarnationOf(v))
}

// turnGuard returns the precondition of a request, nil if it has none.
func turnGuard(ctx *fasthttp.RequestCtx, w *work) []byte {
	if !w.local && !w.forwarded && !slices.Contains(w.op.query, turn.GuardParameter) {
		return nil
	}
	_, query := target(ctx)
	if !bytes.Contains(query, []byte(turn.GuardParameter)) {
		return nil
	}
	return ctx.QueryArgs().Peek(turn.GuardParameter)
}

// turnGuardHolds checks the precondition in w.view, or writes the error.
func turnGuardHolds(ctx *fasthttp.RequestCtx, w *work) bool {
	if string(turnGuard(ctx, w)) == incarnationOf(&w.view) {
		return true
	}
	writeError(ctx, errContextNotFound, "the context was purged meanwhile and another one has its id; nothing was stored")
	return false
}
