package gateway

import (
	"regexp"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/store/turn"
)

// Many servers of Messages reject a system message among the others, and not all name its role as
// Claude does. So after any other error, one call has those messages as the user's text.

// roleGuess says how far a turn is with that call.
type roleGuess uint8

const (
	rolesUntried roleGuess = iota
	rolesGuessed
	rolesRuledOut
)

// roleName matches a server error that may be about such a message.
var roleName = regexp.MustCompile(`(?i)\b(role|system message)s?\b`)

// guessRoles converts the system messages of a request of Messages, and reports whether that changes it.
func (x *exchange) guessRoles() bool {
	t := x.turn
	mayConvert := x.request.shape() == message.Anthropic && t.Reads != turn.WholeRequest && !t.want.StandardFields
	isSystem := func(m []byte) bool { return jsonscan.ParseFields(m).Text("role") == "system" }
	if t.roles != rolesUntried || !mayConvert || !slices.ContainsFunc(x.sentMessages(), isSystem) {
		return false
	}
	unconverted := hashPieces(x.prepare())
	t.roles, t.want.StandardFields = rolesGuessed, true
	if t.restart(x.request.Context()) != nil {
		return false
	}
	if unconverted == hashPieces(x.prepare()) { // such as a change of tools, which has no other form
		t.forgetRoleGuess()
		return false
	}
	return true
}

// forgetRoleGuess gives the next window its roles back, since the guess has not helped.
func (t *pendingTurn) forgetRoleGuess() {
	if t.roles == rolesGuessed {
		t.roles, t.want.StandardFields = rolesRuledOut, false
	}
}
