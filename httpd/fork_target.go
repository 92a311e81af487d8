package httpd

import (
	"bytes"

	"github.com/fastpaca/context-store/feature/fork"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// A client may repeat a fork on another node while the first one still copies. Each write of a
// copier therefore has a precondition, fork.GuardParameter: its target is the incarnation that the
// copier began with, and is still incomplete. The leader checks that, and submits the write for
// this very context (shard.Request.For). An older leader ignores the parameter.

// forkGuard returns the precondition of a request, nil if it has none.
func forkGuard(ctx *fasthttp.RequestCtx, w *work) []byte {
	if !w.local && !w.forwarded {
		return nil
	}
	_, query := target(ctx)
	if !bytes.Contains(query, []byte(fork.GuardParameter)) {
		return nil
	}
	return ctx.QueryArgs().Peek(fork.GuardParameter)
}

// serveForkWrite runs the handler of w.op if the precondition holds.
func (s *Server) serveForkWrite(ctx *fasthttp.RequestCtx, w *work) {
	if s.read(ctx, w) && forkGuardHolds(ctx, w) {
		w.fork = w.view.Context()
		w.op.serve(s, ctx, w)
	}
}

// forkGuardHolds checks the precondition in w.view, or writes the error. Each further read of the
// request checks it again, since commands that replace a window hold for the version that was read.
func forkGuardHolds(ctx *fasthttp.RequestCtx, w *work) bool {
	if turnGuard(ctx, w) != nil {
		return turnGuardHolds(ctx, w)
	}
	if fork.GuardHolds(string(forkGuard(ctx, w)), w.view.CreatedMs(), w.view.Ext.Metadata) {
		return true
	}
	writeError(ctx, errConflict, "the fork was completed or replaced meanwhile, and nothing was written")
	return false
}

// submit commits the command in r. That of a copier holds only for its target: if the target is
// gone, the result is CodeUnavailable, and the repeated fork finds out why.
func (s *Server) submit(w *work, r *shard.Request) {
	if w.fork == nil {
		s.store.Do(state.Of(w.id), r)
		return
	}
	r.For = w.fork
	s.store.Do(state.Of(w.id), r)
	// Apply sets the version, so this conflict is that of Request.For.
	if r.Result.Conflict == state.ConflictEdited && r.Result.Version == 0 {
		r.Result = state.Result{Code: state.CodeUnavailable}
	}
}
