package httpd

import (
	"strconv"
	"time"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window"
	"github.com/valyala/fasthttp"
)

// rewrite carries out a compaction or a summary, which w.parser has read from text, and answers it.
// A nil key means that the client sent none. before and after are stored around the client's
// messages.
func (s *Server) rewrite(
	ctx *fasthttp.RequestCtx, w *work, text, key []byte, begin func([]byte, state.AppendHeader) []byte,
	before, after []state.Message,
) {
	h := state.AppendHeader{ID: w.id}
	if key != nil {
		h.HasKey, h.Key, h.BodyHash = true, hash16(key), hash16(text)
	}
	r := shard.AcquireRequest()
	r.Cmd = w.parser.AppendCommand(r.Cmd[:0], func(dst []byte, h state.AppendHeader) []byte {
		return appendToCommand(begin(dst, h), before)
	}, h)
	r.Cmd = appendToCommand(r.Cmd, after)
	state.SetCount(r.Cmd, len(before)+w.parser.Len()+len(after))
	if s.do(ctx, w, r) {
		dst := appendVersion(append(beginBody(ctx, fasthttp.StatusOK), '{'), &r.Result)
		if r.Result.Deduplicated {
			dst = append(dst, `,"deduplicated":true`...)
		}
		endBody(ctx, append(dst, '}'))
	}
	shard.ReleaseRequest(r)
}

func appendToCommand(cmd []byte, messages []state.Message) []byte {
	for i := range messages {
		cmd = state.AppendMessage(cmd, &messages[i])
	}
	return cmd
}

// serveSummary answers POST /v1/contexts/{id}/summaries.
func (s *Server) serveSummary(ctx *fasthttp.RequestCtx, w *work) {
	text, ok := s.body(ctx)
	if !ok {
		return
	}
	key := ctx.Request.Header.PeekBytes(headerIdempotencyKey)
	if key != nil && !validKey(key) {
		writeError(ctx, errInvalidSummary, badKey)
		return
	}
	if !s.intake(ctx, w) || !s.follows(ctx, w, state.RulesUnits, "a summary through a seq") {
		return
	}
	if err := w.parser.ParseSummary(text); err != nil {
		writeBodyError(ctx, err)
		return
	}
	start, ok := s.missingStart(ctx, w)
	if !ok {
		return
	}
	s.rewrite(ctx, w, text, key, func(dst []byte, h state.AppendHeader) []byte {
		h.Start = start
		return state.BeginSummarize(dst, h)
	}, nil, toolChanges(w))
}

// toolChanges returns window.ToolChanges for the summary in w.parser. missingStart has read w.view.
func toolChanges(w *work) []state.Message {
	if w.rules < state.RulesTally {
		return nil
	}
	return window.ToolChanges(&w.view, w.parser.ThroughSeq(), parsedMessages(w))
}

// parsedMessages returns the messages in w.parser.
func parsedMessages(w *work) []state.Message {
	messages := make([]state.Message, w.parser.Len())
	for i := range messages {
		messages[i] = w.parser.Message(i)
	}
	return messages
}

// missingStart returns state.AppendHeader.Start for a summary. If ok is false the error is written,
// or w.notLeader is set.
func (s *Server) missingStart(ctx *fasthttp.RequestCtx, w *work) (start []state.StoredMessage, ok bool) {
	if w.rules < state.RulesTally {
		return nil, true
	}
	if !s.read(ctx, w) {
		return nil, false
	}
	if w.view.Cuts().Refill != state.RefillStart {
		return nil, true
	}
	start, err := window.Start(&w.view, s.history(ctx, w))
	return start, err == nil
}

// serveUsage answers POST /v1/contexts/{id}/usage.
func (s *Server) serveUsage(ctx *fasthttp.RequestCtx, w *work) {
	text, ok := s.body(ctx)
	if !ok {
		return
	}
	used, input, err := w.parser.ParseUsage(text)
	if err != nil {
		writeBodyError(ctx, err)
		return
	}
	if !s.intake(ctx, w) || !s.follows(ctx, w, state.RulesUnits, "a report of usage") {
		return
	}
	r := shard.AcquireRequest()
	r.Cmd = state.EncodeReportUsage(r.Cmd[:0], w.id, used, input)
	if s.do(ctx, w, r) {
		endBody(ctx, r.Result.View.AppendContext(beginBody(ctx, fasthttp.StatusOK)))
	}
	shard.ReleaseRequest(r)
}

// appendMoment appends a time in Unix ms as the API writes times.
func appendMoment(dst []byte, ms int64) []byte {
	return time.UnixMilli(ms).UTC().AppendFormat(dst, "2006-01-02T15:04:05.000Z")
}

// writeSummaryConflict is the 409 of a summary or claim that comes too late or too early.
func writeSummaryConflict(ctx *fasthttp.RequestCtx, w *work, r *state.Result) {
	switch r.Conflict {
	case state.ConflictClaimed:
		dst := beginError(ctx, errSummaryClaimed, "another worker is writing the summary; retry when its claim has expired")
		dst = append(dst, `,"expires_at":"`...)
		endBody(ctx, append(appendMoment(dst, r.UntilMs), `"}`...))
	case state.ConflictSummaryLate:
		writeError(ctx, errConflict, "messages that this summary covers were removed or purged, and it was not stored; "+
			`read the window again, and send the new summary with "if_version" or a "claim_id"`)
	case state.ConflictClaimLost:
		writeError(ctx, errClaimLost, "this claim has expired or its work is done; drop this summary and make a new claim")
	default:
		message := "a summary already covers everything through seq " + strconv.FormatUint(r.Through, 10) +
			`; summarize the messages after it, or send "if_version" to replace it`
		if w.route == routeClaim {
			message = "there is nothing to summarize: only recent messages follow the last summary; " +
				"retry when needs_compaction is true and more messages have arrived"
		}
		dst := beginError(ctx, errSummaryExists, message)
		dst = append(dst, `,"through_seq":`...)
		endBody(ctx, append(strconv.AppendUint(dst, r.Through, 10), '}'))
	}
}

// writeBeyondEnd is the 409 of a summary of messages that do not exist.
func writeBeyondEnd(ctx *fasthttp.RequestCtx, through uint64, r *state.Result) {
	writeSeqBeyondEnd(ctx, "through_seq", through, r, "a summary cannot cover later messages")
}

// writeSeqBeyondEnd is the 409 of a member that names a message behind the newest one.
func writeSeqBeyondEnd(ctx *fasthttp.RequestCtx, name string, seq uint64, r *state.Result, advice string) {
	dst := beginError(ctx, errConflict, name+" is "+strconv.FormatUint(seq, 10)+
		" but the context's newest message has seq "+strconv.FormatUint(r.LastSeq, 10)+"; "+advice)
	dst = append(dst, `,"version":`...)
	dst = strconv.AppendUint(dst, r.Version, 10)
	dst = append(dst, `,"last_seq":`...)
	endBody(ctx, append(strconv.AppendUint(dst, r.LastSeq, 10), '}'))
}
