package httpd

import (
	"context"
	"time"

	"github.com/fastpaca/context-store/feature/fork"
	"github.com/valyala/fasthttp"
)

// forkWait is how long a request waits for its copy. Longer ones go on without it.
const forkWait = 5 * time.Second

// serveFork answers POST /v1/contexts/{id}/fork: 201 with the new context, or 202 if it is not
// complete yet. Package fork makes the copy, with the rights of the caller.
func (s *Server) serveFork(ctx *fasthttp.RequestCtx, w *work) {
	text, ok := s.body(ctx)
	if !ok {
		return
	}
	want, invalid := w.parser.ParseFork(text)
	if invalid != nil {
		writeBodyError(ctx, invalid)
		return
	}
	if !validID(want.ID) {
		writeError(ctx, errInvalidContextID, `field "id" must be 1 to 255 bytes of UTF-8 without control characters and without /`)
		return
	}
	// The copy's own calls are authorized too, but this request may join another caller's job.
	if !w.who.Covers([]byte(want.ID)) {
		writeOutsidePrefix(ctx, w)
		return
	}
	job, err := s.forks.Start(s.clientFor(w), string(w.id), fork.Request(want))
	if err != nil {
		s.writeClientError(ctx, w, err)
		return
	}
	late := time.NewTimer(s.forkWait)
	defer late.Stop()
	status := fasthttp.StatusCreated
	select {
	case <-job.Done():
		text, err = job.Result()
	case <-late.C:
		status = fasthttp.StatusAccepted
		text, err = job.Progress(context.Background())
	}
	if err != nil {
		s.writeClientError(ctx, w, err)
		return
	}
	endBody(ctx, append(beginBody(ctx, status), text...))
}
