package gateway

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"time"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/ladder"
	"github.com/fastpaca/context-store/internal/sse"
	"github.com/fastpaca/context-store/store/turn/record"
)

// The server logs and measures each request when it ends. These methods tell it what the status of
// the response does not show.

func (x *exchange) modelCall() *feature.ModelCall { return &x.request.caller.ModelCall }

// noteBegin notes a call to the provider.
func (x *exchange) noteBegin() {
	call := x.modelCall()
	if x.turn != nil {
		call.Context, _ = x.turn.target()
	}
	if x.generates() && !call.WantsReply { // a repeated call counts once
		call.WantsReply = true
		x.Metrics.started.Add(1)
	}
}

// noteEnd notes how the call ended.
func (x *exchange) noteEnd(began time.Time) {
	call := x.noteResponse()
	call.Upstream += time.Since(began)
	call.Stopped = x.report.Finish == record.Stopped
	// Before the response has begun, another attempt may follow.
	if x.failure != nil && x.flushed {
		x.noteProviderError()
	}
}

// noteCommit takes the time of a commit, which is within the call, out of the provider's.
func (x *exchange) noteCommit(began time.Time) {
	x.modelCall().Upstream -= time.Since(began)
}

func (x *exchange) noteResponse() *feature.ModelCall {
	call := x.modelCall()
	call.UpstreamStatus = x.status
	call.UpstreamID = cmp.Or(x.header.Get("X-Request-Id"), x.header.Get("Request-Id"))
	return call
}

// noteProviderError notes that the client gets the provider's error.
func (x *exchange) noteProviderError() {
	call := x.noteResponse()
	call.ProviderError = providerErrorCode(x.failure)
	call.Hint = x.request.to.StatusHint(x.status)
}

// lastEvents end the streams of Messages and Responses.
var lastEvents = []string{"message_stop", "response.completed", "response.incomplete"}

// noteEvent notes an event of a stream.
func (x *exchange) noteEvent(e sse.Event) {
	// All three protocols have this word in the events with output.
	if !x.hasOutput && bytes.Contains(e.Data, []byte(`delta"`)) {
		x.hasOutput = true
		x.modelCall().FirstToken = time.Now()
	}
	if x.turn != nil {
		return // its protocol reads each event
	}
	if bytes.Contains(e.Data, []byte(`"error"`)) && ladder.ErrorIn(jsonscan.ParseFields(e.Data)) != nil {
		x.failure = slices.Clone(e.Data)
	}
	// An SDK may close its connection after this event, before the provider has ended the stream.
	if string(e.Data) == "[DONE]" || slices.Contains(lastEvents, e.Name) {
		x.replied = true
	}
}

var identifier = regexp.MustCompile(`^[\w.-]{1,64}$`)

// providerErrorCode returns the code of an error, such as invalid_api_key. It never returns the
// message, which may quote the conversation.
func providerErrorCode(failure []byte) string {
	e := ladder.ErrorIn(jsonscan.ParseFields(failure))
	for _, name := range []string{"code", "type"} {
		if code := e.Text(name); identifier.MatchString(code) {
			return code
		}
	}
	return string(codeUpstream)
}
