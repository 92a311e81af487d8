package httpd

import (
	"bytes"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
)

// apiError is one row of API.md's table of errors.
type apiError struct {
	status     int
	code       string
	retryAfter string // seconds, for 429 and 503
}

// Every error that the API can give.
var (
	errInvalidJSON          = &apiError{400, "invalid_json", ""}
	errInvalidMessage       = &apiError{400, "invalid_message", ""}
	errInvalidReplacement   = &apiError{400, "invalid_replacement", ""}
	errInvalidContextConfig = &apiError{400, "invalid_context_config", ""}
	errInvalidMetadata      = &apiError{400, "invalid_metadata", ""}
	errInvalidSummary       = &apiError{400, "invalid_summary", ""}
	errInvalidUsage         = &apiError{400, "invalid_usage", ""}
	errInvalidContextID     = &apiError{400, "invalid_context_id", ""}
	errInvalidDraft         = &apiError{400, "invalid_draft", ""}
	errInvalidMessageID     = &apiError{400, "invalid_message_id", ""}
	errInvalidQuery         = &apiError{400, "invalid_query", ""}
	errInvalidToken         = &apiError{400, "invalid_token", ""}
	errInvalidRequest       = &apiError{400, "invalid_request", ""} // not HTTP
	errUnauthorized         = &apiError{401, "unauthorized", ""}
	errForbidden            = &apiError{403, "forbidden", ""}
	errOriginNotAllowed     = &apiError{403, "origin_not_allowed", ""}
	errContextNotFound      = &apiError{404, "context_not_found", ""}
	errMessageNotFound      = &apiError{404, "message_not_found", ""}
	errNotFound             = &apiError{404, "not_found", ""}
	errNodeNotFound         = &apiError{404, "node_not_found", ""}
	errMethodNotAllowed     = &apiError{405, "method_not_allowed", ""}
	errRequestTimeout       = &apiError{408, "request_timeout", ""}
	errConflict             = &apiError{409, "conflict", ""}
	errContextTombstoned    = &apiError{409, "context_tombstoned", ""}
	errDrainRefused         = &apiError{409, "drain_refused", ""}
	errKeyReused            = &apiError{409, "idempotency_key_reused", ""}
	errSummaryExists        = &apiError{409, "summary_exists", ""}
	errSummaryClaimed       = &apiError{409, "summary_claimed", ""}
	errClaimLost            = &apiError{409, "claim_lost", ""}
	errPurgeRefused         = &apiError{409, "purge_refused", ""}
	errTokensOff            = &apiError{409, "tokens_off", ""}
	errTooManyEdits         = &apiError{409, "too_many_edits", ""}
	errTooManyDrafts        = &apiError{409, "too_many_drafts", ""}
	errDraftEnded           = &apiError{410, "draft_ended", ""}
	errMessagesLost         = &apiError{410, "messages_lost", ""}
	errContextExists        = &apiError{412, "context_exists", ""}
	errPayloadTooLarge      = &apiError{413, "payload_too_large", ""}
	errUnsupportedMediaType = &apiError{415, "unsupported_media_type", ""}
	errBudgetTooSmall       = &apiError{422, "budget_too_small", ""}
	errHeadersTooLarge      = &apiError{431, "headers_too_large", ""}
	errRateLimited          = &apiError{429, "rate_limited", "1"}
	errTooManyStreams       = &apiError{429, "too_many_streams", "5"}
	errInternal             = &apiError{500, "internal_error", ""}
	errContextCorrupt       = &apiError{500, "context_corrupt", ""}
	errUnavailable          = &apiError{503, "unavailable", "1"}
	errRaftTimeout          = &apiError{503, "raft_timeout", "1"}
	errStorageFull          = &apiError{503, "storage_full", "5"}
	errOverloaded           = &apiError{503, "overloaded", "1"}
)

// outcomes maps what a shard answers to an error and its sentence. CodeOK, and CodeConflict and CodeSeqConflict, whose
// messages name versions and seqs, are not in it.
var outcomes = map[state.Code]struct {
	err     *apiError
	message string
}{
	state.CodeNotFound:     {errContextNotFound, "no context has this id; create it with PUT /v1/contexts/{id}"},
	state.CodeTombstoned:   {errContextTombstoned, "the context was deleted and rejects writes; its history stays readable, and POST /v1/contexts/{id}/restore restores it"},
	state.CodeKeyReused:    {errKeyReused, "this Idempotency-Key was used on this context with a different body; use a new key for a new request"},
	state.CodeTimeout:      {errRaftTimeout, "the write was not confirmed in time and may still take effect; read the context, or retry with the same Idempotency-Key"},
	state.CodeUnavailable:  {errUnavailable, "the shard of this context has no leader now and nothing was written; retry shortly"},
	state.CodeNotLeader:    {errUnavailable, "the shard of this context is led by another node and nothing was written; retry shortly"},
	state.CodeStorageFull:  {errStorageFull, "the node's disk or memory is full and nothing was written; reads still work, retry when space is available"},
	state.CodeOverloaded:   {errOverloaded, "too many requests are queued on this node and nothing was written; retry with backoff"},
	state.CodeTooLarge:     {errPayloadTooLarge, "the request exceeds the maximum size of a log entry and nothing was written; send fewer messages at a time"},
	state.CodeMetadataFull: {errInvalidMetadata, "the metadata of this context would grow beyond 1 MiB and nothing was written; remove fields by setting them to null"},
	state.CodeCorrupt:      {errContextCorrupt, "the stored data of this context are corrupt and nothing was written; replace it with fastpaca restore --context ID --replace, or purge it"},
	state.CodeArchived:     {errPurgeRefused, archivedMessage},
	state.CodeShuttingDown: {errUnavailable, "the node is shutting down and nothing was written; retry on another node"},
}

const archivedMessage = "the context has messages in an archive that this server is not configured for, and nothing was done; configure it, or soft-delete the context with DELETE"

// bodyErrors has the error for each kind of body.Error.
var bodyErrors = [...]*apiError{
	body.InvalidJSON: errInvalidJSON, body.InvalidMessage: errInvalidMessage,
	body.InvalidReplacement: errInvalidReplacement, body.InvalidContextConfig: errInvalidContextConfig,
	body.InvalidMetadata: errInvalidMetadata, body.InvalidSummary: errInvalidSummary,
	body.InvalidUsage: errInvalidUsage, body.InvalidDraft: errInvalidDraft,
}

// writeBodyError answers a request whose body the parser refused.
func writeBodyError(ctx *fasthttp.RequestCtx, err *body.Error) {
	if err.Kind == body.NeedsUpgrade {
		writeNeedsUpgrade(ctx, err.Message)
		return
	}
	writeError(ctx, bodyErrors[err.Kind], err.Message)
}

// writeError makes {"error","message"} the answer. message is one sentence that says what to change.
func writeError(ctx *fasthttp.RequestCtx, e *apiError, message string) {
	dst := beginError(ctx, e, message)
	endBody(ctx, append(dst, '}'))
}

// writeConflict is the 409 of a guard that did not match: it names both values of the member that
// is guarded, version or metadata_version.
func writeConflict(ctx *fasthttp.RequestCtx, member string, guard, current uint64) {
	dst := beginBody(ctx, errConflict.status)
	dst = append(append(dst, `{"error":"conflict","message":"if_`...), member...)
	dst = strconv.AppendUint(append(dst, ` is `...), guard, 10)
	dst = append(append(dst, ` but the context has `...), member...)
	dst = strconv.AppendUint(append(dst, ' '), current, 10)
	dst = append(append(dst, `; reload the context and retry","`...), member...)
	dst = append(dst, `":`...)
	dst = strconv.AppendUint(dst, current, 10)
	endBody(ctx, append(dst, '}'))
}

// writeOutcome answers a code of the shard's other than CodeOK, CodeConflict and CodeSeqConflict.
func writeOutcome(ctx *fasthttp.RequestCtx, c state.Code) {
	o, ok := outcomes[c]
	if !ok {
		panic("httpd: shard answered with code " + strconv.Itoa(int(c)) + ", which outcomes in errors.go does not map; add it")
	}
	writeError(ctx, o.err, o.message)
}

// errorCode takes the code out of an error that was written, for the log.
func errorCode(body []byte) string {
	rest, ok := bytes.CutPrefix(body, []byte(`{"error":"`))
	if !ok {
		return ""
	}
	code, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(code)
}

func beginError(ctx *fasthttp.RequestCtx, e *apiError, message string) []byte {
	dst := beginBody(ctx, e.status)
	if e.retryAfter != "" {
		ctx.Response.Header.Set("Retry-After", e.retryAfter)
	}
	dst = append(dst, `{"error":"`...)
	dst = append(dst, e.code...)
	dst = append(dst, `","message":`...)
	return jsonscan.AppendQuoted(dst, message)
}

// beginBody starts a JSON answer and returns the response's own body buffer, empty, to append to.
// endBody gives it back: fasthttp then owns the bytes until they are written, so that nothing is copied
// in between and nothing of ours has to outlive the handler.
func beginBody(ctx *fasthttp.RequestCtx, status int) []byte {
	ctx.Response.SetStatusCode(status)
	ctx.Response.Header.SetContentTypeBytes(contentTypeJSON)
	return ctx.Response.SwapBody(nil)[:0]
}

func endBody(ctx *fasthttp.RequestCtx, body []byte) {
	if cap(body) <= retainBody {
		ctx.Response.SwapBody(body)
		return
	}
	// Given as the raw body, the buffer is dropped after it was written; as the connection's own it
	// would stay with it for as long as it is open.
	ctx.Response.SetBodyRaw(body)
}

// retrySeconds formats a wait for the Retry-After header, rounded up to at least one second.
func retrySeconds(wait time.Duration) string {
	return strconv.Itoa(max(int((wait+time.Second-1)/time.Second), 1))
}
