package message

import (
	"bytes"
	"cmp"
	"math"
	"slices"
)

// A tool may need the user's approval. A denial is no result in the AI SDK and in Responses, but
// without one the call would be left out, and the model would believe its own "Deleting it now."
// So rendering makes a result of each denial, unless the SDK or the provider is about to do that.

// Approval is what a part says about the permission to run a tool. Ids are hashes like Part.ID,
// and 0 where the part has none.
type Approval struct {
	ID     uint64 // ties a response to its request
	Call   uint64 // the call that a request is about
	Denied bool
}

// Approval returns what part i says about a permission. A UIMessage has the request and the
// response in one part.
func (m *Message) Approval(i int) Approval {
	p := &m.Parts[i]
	raw := p.Raw.Of(m.b)
	switch {
	case p.Shape == AISDK && p.Kind == KindCallResult:
		call := m.uiCall(p).Of(m.b)
		approval := member(call, "approval")
		denied := isMember(text(call, "state"), "approval-responded") && isFalse(approval, "approved")
		return Approval{ID: hashID(text(approval, "id")), Call: p.ID, Denied: denied}
	case p.Kind == KindOther && m.IsApproval(i):
		a := Approval{ID: hashID(text(raw, "approvalId"))}
		if hasType(raw, "tool-approval-request") {
			a.Call = hashID(text(raw, "toolCallId"))
		} else {
			a.Denied = isFalse(raw, "approved")
		}
		return a
	case p.Shape == Responses && p.Kind == KindCall && hasType(raw, "mcp_approval_request"):
		return Approval{ID: p.ID, Call: p.ID}
	case p.Shape == Responses && p.Kind == KindResult && hasType(raw, "mcp_approval_response"):
		return Approval{ID: p.ID, Denied: isFalse(raw, "approve")}
	}
	return Approval{}
}

// uiCall returns the object with the state of a call in a UIMessage. Mastra nests it in the part.
func (m *Message) uiCall(p *Part) Span { return cmp.Or(m.toolInvocation(p), p.Raw) }

func isFalse(v []byte, name string) bool { return string(member(v, name)) == "false" }

// withDenialsSettled returns the UIMessage at hand with its denied calls in the state
// "output-denied", nil if it needs no change.
func (c *conversation) withDenialsSettled(from *stored) (out []byte) {
	m, done := c.m, 0
	if !m.Has(KindCallResult) || !bytes.Contains(m.b, []byte("approval-responded")) {
		return nil
	}
	for i := range m.Parts {
		p := &m.Parts[i]
		if p.Kind != KindCallResult || p.Raw.From < done || !m.Approval(i).Denied {
			continue
		}
		if c.to.shape == AISDK || c.to.shape == AISDKModel {
			from.until = from.index + 1
			if from.index == c.last {
				return nil // the AI SDK settles these when it is called
			}
		}
		state := Lookup(m.b, m.uiCall(p), "state")
		out = append(append(out, m.b[done:state.From]...), `"output-denied"`...)
		done = state.To
	}
	if out == nil {
		return nil
	}
	return append(out, m.b[done:]...)
}

// approvalPart is a request or a response that is a part of its own.
type approvalPart struct {
	Approval
	from  *stored
	part  int
	shape Shape
	raw   []byte
}

// noteApprovals adds those of the message at hand to c.approvals.
func (c *conversation) noteApprovals(from *stored) {
	m := c.m
	for i := range m.Parts {
		p := &m.Parts[i]
		// Responses understands its own denials.
		if p.Shape != AISDKModel && (p.Shape != Responses || c.to.shape == Responses) {
			continue
		}
		if a := m.Approval(i); a.ID != 0 {
			c.approvals = append(c.approvals, approvalPart{a, from, i, p.Shape, p.Raw.Of(m.b)})
		}
	}
}

// answerDenials adds a result for each denial in c.approvals that has none.
func (c *conversation) answerDenials() {
	if len(c.approvals) == 0 {
		return
	}
	runEnds, answered := c.toolRuns()
	requests := map[uint64]*approvalPart{}
	for i := range c.approvals {
		a := &c.approvals[i]
		if a.Call != 0 {
			requests[a.ID] = a
			continue
		}
		request := requests[a.ID]
		delete(requests, a.ID)
		if request != nil {
			request.from.until = max(request.from.until, a.from.index)
		}
		end := runEnds[a.from.index-c.first]
		switch {
		case !a.Denied:
		case a.shape == Responses:
			a.denyMCP(request)
		case request != nil && !answered[resultInRun{end, request.Call}]:
			c.denyCall(a, request, end)
		}
	}
	for _, request := range requests {
		request.from.until = math.MaxInt // its denial may be still to come
	}
}

// resultInRun names the result of a call among the consecutive tool messages up to position end.
type resultInRun struct {
	end  int
	call uint64
}

// toolRuns returns for each of c.stored the position of the last of the tool messages right after
// it, or its own, and the results in these runs.
func (c *conversation) toolRuns() (ends []int, results map[resultInRun]bool) {
	ends, results = make([]int, len(c.stored)), map[resultInRun]bool{}
	for i, from := range slices.Backward(c.stored) {
		ends[i] = from.index
		if i+1 < len(c.stored) && c.stored[i+1].role == RoleTool {
			ends[i] = ends[i+1]
		}
		for k := range from.pieces {
			if p := &from.pieces[k]; p.Kind == KindResult {
				results[resultInRun{ends[i], hashID(p.ID)}] = true
			}
		}
	}
	return ends, results
}

// denyCall adds the result for a denial of the AI SDK. end is that of its run of tool messages.
func (c *conversation) denyCall(denial, request *approvalPart, end int) {
	if c.to.shape == AISDKModel {
		// The AI SDK answers a denial at the end itself, and passes on that of a provider's
		// tool.
		denial.from.until = max(denial.from.until, end+1)
		if end == c.last || isTrue(denial.raw, "providerExecuted") {
			return
		}
	}
	result := denial.result(text(request.raw, "toolCallId"))
	result.provisional = end == c.last // the SDK's own result may follow
	denial.add(result)
}

// denyMCP adds the call and the result for a denial of Responses. The request is nil if it is not
// in the window. An approved request needs neither, since an "mcp_call" follows it.
func (a *approvalPart) denyMCP(request *approvalPart) {
	id := text(a.raw, "approval_request_id")
	if request != nil {
		request.from.noteConverted(request.part)
		a.add(Piece{Kind: KindCall, ID: id, Name: text(request.raw, "name"), Value: member(request.raw, "arguments")})
	}
	a.add(a.result(id))
}

// result returns the result that stands for a denial.
func (a *approvalPart) result(call []byte) Piece {
	output := append([]Piece{{Kind: KindText, Text: quoted(deniedNote)}}, textOf(text(a.raw, "reason"))...)
	return Piece{Kind: KindResult, ID: call, Output: output, Failed: true, denied: true}
}

// add appends a piece to the message of a.
func (a *approvalPart) add(p Piece) {
	from := a.from
	p.Shape, p.from, p.part, p.index = a.shape, from, a.part, len(from.pieces)
	from.pieces, from.fits = append(from.pieces, p), false
	from.noteConverted(a.part)
}
