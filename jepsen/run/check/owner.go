package check

import (
	"fmt"
	"strings"

	"github.com/anishathalye/porcupine"
)

// OwnedKind is what is done to a chat that changes its owner.
type OwnedKind string

// The back end creates and transfers a chat. A user sends the others, with the owner header.
const (
	OwnedCreate   OwnedKind = "create for"
	OwnedTransfer OwnedKind = "transfer to"
	OwnedAppend   OwnedKind = "append as"
	OwnedRename   OwnedKind = "rename as"
	OwnedRead     OwnedKind = "read as"
	OwnedPurge    OwnedKind = "purge as"
)

// Owned is one operation on such a chat.
type Owned struct {
	Kind       OwnedKind
	User       string
	Outcome    Outcome // Fail: it had no effect and says nothing
	Start, End int64   // End is Open where the outcome is unknown
	Code       int
	Saw        OwnedChat // in a successful response. An append shows only LastSeq, and a purge nothing
}

// OwnedChat is the state of a chat. Without an Owner it does not exist.
type OwnedChat struct {
	Owner   string
	LastSeq uint64
}

// step returns the state after op, and whether op can have got its response in the state c.
func (c OwnedChat) step(op *Owned) (next OwnedChat, possible bool) {
	missing := c.Owner == ""
	switch {
	case op.Kind == OwnedCreate && missing:
		return OwnedChat{Owner: op.User}, op.Code == 201
	case op.Kind == OwnedCreate:
		return c, op.Code == 412
	case missing: // a purge may get the receipt of an earlier one
		return c, op.Code == 404 || op.Kind == OwnedPurge && op.Code == 202
	case op.Kind == OwnedTransfer:
		c.Owner = op.User
	case c.Owner != op.User:
		return c, op.Code == 404
	case op.Kind == OwnedPurge:
		return OwnedChat{}, op.Code == 202
	case op.Kind == OwnedAppend:
		c.LastSeq++
		return c, op.Code == 201 && op.Saw.LastSeq == c.LastSeq
	}
	return c, op.Code == 200 && op.Saw == c
}

// Owners demands that the operations on one id are linearizable. So no request of a user has an effect
// after a transfer, nor on a later chat of another user with that id.
func Owners(v *Verdict, id string, ops []*Owned) {
	var history []porcupine.Operation
	var told strings.Builder
	for _, op := range ops {
		if op.Outcome != Fail {
			history = append(history, porcupine.Operation{Input: op, Call: op.Start, Return: op.End})
			told.WriteString("\n        " + op.String())
		}
	}
	model := porcupine.Model{
		Init: func() any { return OwnedChat{} },
		Step: func(state, input, _ any) (bool, any) {
			op := input.(*Owned)
			next, possible := state.(OwnedChat).step(op)
			return possible || op.Outcome == Unknown, next
		},
	}
	switch porcupine.CheckOperationsTimeout(model, history, lifeTimeout) {
	case porcupine.Illegal:
		v.Add("the %d operations on %s are not linearizable:%s", len(history), id, told.String())
	case porcupine.Unknown:
		v.Note += fmt.Sprintf("%s: not decided in %s. ", id, lifeTimeout)
	case porcupine.Ok:
		v.Checked += len(history)
	}
}

func (op *Owned) String() string {
	if op.Outcome != OK {
		return fmt.Sprintf("%.4fs: %s %s: no response", float64(op.Start)/1e9, op.Kind, op.User)
	}
	return fmt.Sprintf("%.4fs to %.4fs: %s %s: %d %+v", float64(op.Start)/1e9, float64(op.End)/1e9, op.Kind, op.User, op.Code, op.Saw)
}
