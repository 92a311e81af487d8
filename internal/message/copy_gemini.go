package message

import (
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// unchangedGemini is format.unchanged: see copy_formats.go.
func unchangedGemini(c *copier, o plainObject) Role {
	switch {
	case o.has != fieldRole|fieldParts:
		return RoleNone
	case o.is(fieldRole, `"model"`):
		return roleIf(RoleAssistant, c.addGeminiReply(&o))
	case !o.is(fieldRole, `"user"`):
		return RoleNone
	case len(c.open) > 0:
		return roleIf(RoleTool, o.allOf(fieldParts, c.addGeminiResult))
	}
	return roleIf(RoleUser, o.allOf(fieldParts, func(p plainObject) bool {
		return p.has == fieldText && c.keepsText(p.get(fieldText), RoleUser)
	}))
}

// addGeminiReply notes the calls of a reply, and reports whether it stays as it is.
func (c *copier) addGeminiReply(o *plainObject) bool {
	speaks, index := false, -1
	known := o.allOf(fieldParts, func(p plainObject) bool {
		index++
		switch p.has &^ fieldThoughtSignature {
		case fieldText:
			speaks = true
			return c.keepsText(p.get(fieldText), RoleAssistant)
		case fieldText | fieldThought:
			return p.is(fieldThought, "true") && c.keepsText(p.get(fieldText), RoleAssistant)
		case fieldGeminiCall:
			speaks = true
			// The first call would get a signature.
			signed := len(c.open) > 0 || isFilledString(p.get(fieldThoughtSignature))
			return signed && c.addGeminiCall(p.get(fieldGeminiCall), SeqOf(o.json), index)
		}
		return false
	})
	return known && speaks
}

// addGeminiCall is addCall for the call in part index of the message with a seq.
func (c *copier) addGeminiCall(json []byte, seq uint64, index int) bool {
	var call plainObject
	if !call.read(json) || !call.hasOnly(fieldID|fieldName|fieldArgs) {
		return false
	}
	if len(c.open) == 0 {
		c.byName = call.lacks(fieldID)
	}
	if !c.byName {
		return c.addCall(call.get(fieldID))
	}
	name := call.get(fieldName)
	if !call.lacks(fieldID) || !isFilledString(name) || seq == 0 || len(c.open) == maxOpenCalls {
		return false
	}
	c.open = append(c.open, name)
	// nameCalls makes up this id. It is not sent, but no later call can have it.
	id := append(make([]byte, 0, 64), `"call_`...)
	id = append(strconv.AppendUint(id, seq, 10), '_')
	id = append(strconv.AppendInt(id, int64(index), 10), '"')
	c.calls = append(c.calls, jsonscan.Hash(id))
	return true
}

func (c *copier) addGeminiResult(p plainObject) bool {
	var result plainObject
	if p.has != fieldGeminiResult || !result.read(p.get(fieldGeminiResult)) || !result.hasOnly(fieldID|fieldName|fieldResponse) {
		return false
	}
	if response := result.get(fieldResponse); hasRef(response) || holdsFiles(response) {
		return false
	}
	if c.byName {
		return result.lacks(fieldID) && c.addResult(result.get(fieldName))
	}
	return c.addResult(result.get(fieldID))
}
