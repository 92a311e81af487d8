package client

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Code is the code of an [Error]. Compare an error with one by [errors.Is]:
//
//	if errors.Is(err, client.ErrConflict) { ... }
//
// These are the codes on which programs act. For another one, write client.Code("its_name").
type Code string

// Codes of errors.
const (
	ErrNotFound        Code = "context_not_found"      // no conversation has this id
	ErrMessageNotFound Code = "message_not_found"      // the conversation has no such message
	ErrExists          Code = "context_exists"         // Create: there is such a conversation
	ErrDeleted         Code = "context_tombstoned"     // the conversation was deleted
	ErrPurged          Code = "context_purged"         // a write with earlier replies would create a purged id
	ErrConflict        Code = "conflict"               // the version is not the one of IfVersion
	ErrKeyReused       Code = "idempotency_key_reused" // the key had another request
	ErrBudgetTooSmall  Code = "budget_too_small"       // see Error.NeededTokens
	ErrSummaryExists   Code = "summary_exists"         // there is nothing to summarise
	ErrSummaryClaimed  Code = "summary_claimed"        // another worker does it now
	ErrClaimLost       Code = "claim_lost"             // the claim is over
	ErrDraftEnded      Code = "draft_ended"            // the answer was stopped, or it is saved
	ErrMessagesLost    Code = "messages_lost"          // the archive lost them
	ErrContextCorrupt  Code = "context_corrupt"        // purge it, or replace it from a backup
	ErrUnauthorized    Code = "unauthorized"           // the key or token is missing or wrong
	ErrForbidden       Code = "forbidden"              // the token does not allow this
	ErrTooLarge        Code = "payload_too_large"      // the request is larger than the store takes
	ErrUnavailable     Code = "unavailable"            // no node could answer in time
	ErrStorageFull     Code = "storage_full"           // no room for writes; reads still work
	ErrServerTooOld    Code = "server_too_old"         // the server is of an earlier release than the client
)

// Error is the code as text, which makes a Code an error to compare with.
func (c Code) Error() string { return string(c) }

// Error is the answer of a store that refuses a request. Get it by [errors.As].
type Error struct {
	Status  int    `json:"-"`       // of HTTP
	Code    Code   `json:"error"`   // empty: the answer comes from a proxy
	Message string `json:"message"` // what to change

	Version         int64     `json:"version"`          // with ErrConflict: the current one
	MetadataVersion int64     `json:"metadata_version"` // the same for metadata
	LastSeq         int64     `json:"last_seq"`         // of the newest message, if that matters
	ThroughSeq      int64     `json:"through_seq"`      // with ErrSummaryExists: end of the summary
	Offset          int64     `json:"offset"`           // where a draft ends
	NeededTokens    int64     `json:"needed_tokens"`    // with ErrBudgetTooSmall
	ExpiresAt       time.Time `json:"expires_at"`       // with ErrSummaryClaimed: end of the claim
	Purged          int64     `json:"purged"`           // by a purge by filter that is incomplete

	// RetryAfter is the pause that the store asks for. The client has kept to it already.
	RetryAfter time.Duration `json:"-"`
	// Repeated says that an earlier attempt of this call got no answer and may have been carried
	// out. It makes a difference for a claim of a summary, which can be its own.
	Repeated bool `json:"-"`
}

// Error says what to change.
func (e *Error) Error() string {
	if e.Code == "" {
		return "fastpaca: " + e.Message
	}
	return "fastpaca: " + string(e.Code) + ": " + e.Message
}

// Is says whether target is the error's Code.
func (e *Error) Is(target error) bool {
	code, ok := target.(Code)
	return ok && code == e.Code
}

// Temporary says whether the same request may succeed a little later. The client has tried that
// already, unless it has NoRetry.
func (e *Error) Temporary() bool {
	switch e.Status {
	case http.StatusRequestTimeout, http.StatusTooManyRequests,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return false
}

// certain says whether the request was not carried out.
func (e *Error) certain() bool { return e.Code != "" && e.Code != "raft_timeout" }

const (
	errorBytes    = 1 << 20 // of an answer other than 2xx that are read
	errorShown    = 200     // bytes of a proxy's answer that an error shows
	retryAfterMax = 3600    // seconds
	textOfProxy   = "%s returned %s: %q"
)

// readError makes an error of an answer other than 2xx.
func readError(node string, resp *http.Response) error {
	if resp.StatusCode/100 == 3 {
		return redirectError(node, resp)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, errorBytes))
	if err != nil {
		return &lostError{node: node, err: err, sent: true, cut: true}
	}
	e := &Error{}
	if json.Unmarshal(body, e) != nil || e.Message == "" {
		*e = Error{Message: otherMessage(body)}
	}
	if e.Message == "" {
		body = body[:min(len(body), errorShown)]
		e.Message = fmt.Sprintf(textOfProxy, node, resp.Status, strings.ToValidUTF8(string(body), ""))
	}
	e.Status = resp.StatusCode
	if s, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil && s > 0 {
		e.RetryAfter = time.Duration(min(s, retryAfterMax)) * time.Second
	}
	return e
}

// otherMessage reads the forms of other errors: those of health checks, and OpenAI's, which the
// routes below /v1/conversations have.
func otherMessage(body []byte) string {
	var health struct{ Status, Reason string }
	if json.Unmarshal(body, &health) == nil && health.Status != "" {
		return strings.TrimSuffix(health.Status+": "+health.Reason, ": ")
	}
	var openAI struct{ Error struct{ Message string } }
	if json.Unmarshal(body, &openAI) == nil {
		return openAI.Error.Message
	}
	return ""
}

// lostError is an attempt without an answer, or with a part of one.
type lostError struct {
	node string
	err  error
	sent bool // the request may have arrived
	cut  bool // the answer had begun
}

func (e *lostError) Error() string {
	if e.cut {
		return "fastpaca: the response from " + e.node + " was interrupted: " + e.err.Error()
	}
	return "fastpaca: no response from " + e.node + ": " + e.err.Error()
}

func (e *lostError) Unwrap() error { return e.err }
