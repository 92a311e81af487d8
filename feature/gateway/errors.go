package gateway

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/sse"
	"github.com/fastpaca/context-store/internal/upstream"
)

// The error codes of the gateway, beside those of the store.
const (
	codeUnsupported    client.Code = "unsupported"
	codeBusy           client.Code = "turn_in_progress"
	codeUpstream       client.Code = "upstream_error"
	codeNoResponse     client.Code = "response_not_found"
	codeNoPrevious     client.Code = "previous_response_not_found"
	codeInvalidRequest client.Code = "invalid_request"
)

func badRequest(message string) error {
	return feature.Reject(http.StatusBadRequest, codeInvalidRequest, message)
}

func unsupported(message string) error {
	return feature.Reject(http.StatusBadRequest, codeUnsupported, message)
}

func badGateway(message string) error {
	return feature.Reject(http.StatusBadGateway, codeUpstream, message+"; nothing was stored")
}

var (
	errBrokenStream = badGateway("the upstream's stream ended before the reply was complete")
	errBadReply     = badGateway("the upstream's reply does not have the format of this API")
	errLargeReply   = badGateway("the upstream's reply is too large")
	// errRejected means that the provider has reported an error before any part of a reply, so the
	// call can be repeated. The status may be 200.
	errRejected = errors.New("the upstream reported an error")
)

// upstreamFailed returns the error for the caller when a call to the upstream has failed. The cause
// may name the upstream's address, so only the log gets it.
func (x *exchange) upstreamFailed(err error) error {
	if x.ctx.Err() != nil {
		return context.Cause(x.ctx)
	}
	x.modelCall().ConnectionError = err
	// A provider that has begun to respond, or is only slow, has the right address.
	if x.status == 0 && !errors.Is(err, upstream.ErrTimeout) {
		x.modelCall().Hint = x.request.to.AddressHint()
	}
	switch {
	case errors.Is(err, upstream.ErrTimeout):
		return feature.Reject(http.StatusGatewayTimeout, codeUpstream, err.Error()+"; nothing was stored")
	case errors.Is(err, upstream.ErrRedirect), errors.Is(err, upstream.ErrTooLarge), errors.Is(err, sse.ErrTooLong):
		return badGateway(err.Error())
	}
	return badGateway("the connection to the upstream failed, and the node's log says why")
}

// writeError writes an error in the form that the caller's SDK reads.
func writeError(w http.ResponseWriter, r *http.Request, e *client.Error) {
	switch e.Code {
	case client.ErrDeleted, client.ErrKeyReused, "too_many_edits": // the SDKs retry every 409
		w.Header().Set("X-Should-Retry", "false")
	case client.ErrConflict:
		if isStale(e) {
			w.Header().Set("X-Should-Retry", "false")
		}
	case codeBusy:
		w.Header().Set("Retry-After", "1")
	}
	body := jsonscan.Fields{{"error", openAIError(e)}}.Encode()
	if isAnthropic(r) {
		body = anthropicError(e)
	}
	_ = feature.WriteJSON(w, e.Status, body) // the writer buffers
}

// openAIError returns the value of "error".
func openAIError(e *client.Error) []byte {
	kind := "invalid_request_error"
	if e.Status >= http.StatusInternalServerError {
		kind = "server_error"
	}
	return jsonscan.Fields{{"message", quote(e.Message)}, {"type", quote(kind)}, {"param", []byte("null")}, {"code", quote(string(e.Code))}}.Encode()
}

var anthropicErrorTypes = map[int]string{
	http.StatusUnauthorized: "authentication_error", http.StatusForbidden: "permission_error",
	http.StatusNotFound: "not_found_error", http.StatusRequestEntityTooLarge: "request_too_large",
	http.StatusTooManyRequests: "rate_limit_error",
}

// anthropicError returns the body of an error, which is also the data of an error event.
func anthropicError(e *client.Error, more ...jsonscan.Field) []byte {
	kind := cmp.Or(anthropicErrorTypes[e.Status], "invalid_request_error")
	if e.Status >= http.StatusInternalServerError {
		kind = "api_error"
	}
	detail := jsonscan.Fields{{"type", quote(kind)}, {"message", quote(e.Message)}, {"code", quote(string(e.Code))}}
	return jsonscan.Fields{{"type", quote("error")}, {"error", append(detail, more...).Encode()}}.Encode()
}
