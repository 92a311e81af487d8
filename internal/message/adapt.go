package message

import (
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// adapt corrects the pieces of the message at hand where the format cannot say what they mean, or
// its provider is known to reject them.
func (c *conversation) adapt(from *stored) {
	c.noteCompaction(from)
	for i := range from.pieces {
		p := &from.pieces[i]
		if p.Kind == KindCall || p.Kind == KindResult || p.Kind == KindOther {
			c.adaptTool(p)
		}
	}
	switch {
	case from.role == RoleSystem, from.role == RoleTool:
	case from.role == RoleAssistant, from.item:
		c.guardSteering(from.pieces)
		c.keepBackgroundCalls(from)
		c.restoreReasoning(from)
		c.joinSentences(from)
		c.keepSpeaker(from)
	default:
		c.keepSpeaker(from)
		c.escapeUserText(from.pieces)
		c.markImitation(from.pieces)
	}
}

// adaptTool is adapt for a call, a result, or a part that only its provider knows.
func (c *conversation) adaptTool(p *Piece) {
	m := c.m
	part := m.Parts[p.part].Raw.Of(m.b)
	p.ties = m.Ties(p.part)
	switch {
	case p.Shape == Bedrock && c.to.shape == Bedrock && p.Raw != nil && m.runsAtBedrock(p):
		p.Kind, p.ID = KindOther, nil
	case p.Kind == KindResult:
		c.adaptResult(p, part)
	case p.Kind == KindCall && p.Shape == Responses && p.Raw != nil && string(member(part, "call_id")) == `""` && len(p.ID) > 0:
		p.Raw, p.from.fits = with(p.Raw, "call_id", p.ID), false // the id of the item stands in
	}
}

// Models act on the words of a result, and would report a deletion that never ran.
const (
	failedNote = "(The tool call failed.)"
	deniedNote = "(The tool call was denied, and did not run.)"
)

// adaptResult puts the state of a result in words where the format has no field for it. part is
// the result as it was stored.
func (c *conversation) adaptResult(p *Piece, part []byte) {
	to := c.to.shape
	if c.sendsJSONAsText(p) && p.liftFiles() {
		p.Raw, p.from.fits = nil, false
	}
	if p.Failed && isDenial(part) {
		p.Output, p.denied = slices.Insert(p.Output, 0, Piece{Kind: KindText, Text: quoted(deniedNote)}), true
	}
	hasFiles := slices.ContainsFunc(p.Output, func(o Piece) bool { return o.Kind == KindMedia })
	switch {
	case to == Gemini && p.Shape == Gemini && hasBrokenRef(part):
		p.Raw, p.from.fits = nil, false
	case !p.Failed:
	case to == Chat:
		p.sayFailure()
		p.from.fits = false
	case to == Responses:
		p.sayFailure()
	// Claude accepts only text in an error, and so does the ai-sdk.
	case hasFiles && to == Anthropic:
		p.sayFailure()
		p.Raw, p.from.fits = nil, false
	case hasFiles && (to == Bedrock || to == AISDKModel):
		p.sayFailure()
	}
	if to != Anthropic {
		p.sayRunning()
	}
	if isPreliminary(p.Shape, part) {
		p.Output = slices.Insert(p.Output, 0, stillRunning(p.ID))
	}
}

// sayFailure moves Failed into the words of a result.
func (p *Piece) sayFailure() {
	if p.Failed && !p.denied {
		p.Output = slices.Insert(p.Output, 0, Piece{Kind: KindText, Text: quoted(failedNote)})
	}
	p.Failed = false
}

// isPreliminary reports whether a result of Gemini or the AI SDK says that another one will follow.
func isPreliminary(shape Shape, part []byte) bool {
	if shape == Gemini {
		return string(member(member(part, "functionResponse", "function_response"), "willContinue", "will_continue")) == "true"
	}
	return shape == AISDK && isTrue(part, "preliminary")
}

// isDenial reports whether a failed result says that its call was not allowed to run.
func isDenial(part []byte) bool {
	if nested := member(part, "toolInvocation"); nested != nil { // Mastra
		part = nested
	}
	return isMember(text(part, "state"), "output-denied") || hasType(member(part, "output"), "execution-denied") ||
		isMember(text(part, "status"), "denied", "rejected")
}

// failureFields are those that reportsFailure reads.
var failureFields = []string{"is_error", "isError", "status"}

// reportsFailure reports whether the fields of a result say that its call has not succeeded.
func reportsFailure(result []byte) bool {
	// Each lookup walks over the whole output, and most results have none of these fields.
	if len(jsonscan.Lookup(result, failureFields...)) == 0 {
		return false
	}
	return isTrue(result, "is_error") || isTrue(result, "isError") ||
		isMember(text(result, "status"), "error", "failed", "incomplete", "cancelled", "canceled", "denied", "rejected")
}
