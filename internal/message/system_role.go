package message

import "github.com/fastpaca/context-store/internal/jsonscan"

// Claude gives a system message among the others the authority of the operator. It accepts one only after
// the user's turn, and before a reply or the end. Such a message keeps its role if a client of the gateway
// has sent it. Any other stays the user's text: a back end's note may be for an older model, and the signed
// thinking after it is bound to the form in which Claude has read it.

// systemRoleMark is the key in the metadata of such a message.
const systemRoleMark = "gateway_system"

// MarkSystemRole returns a new message of a request to Claude as it is stored. Only a system message changes.
func MarkSystemRole(json []byte) []byte {
	if jsonscan.String(jsonscan.Lookup(json, "role")) != "system" {
		return json
	}
	fields := jsonscan.ParseFields(json)
	metadata := fields.Object("metadata").With(systemRoleMark, []byte("true"))
	return fields.With("metadata", metadata.Encode()).Encode()
}

// mayKeepRole returns stored.mayKeepRole for the message at hand.
func (c *conversation) mayKeepRole(from *stored) bool {
	if !c.to.keepsSystemRole || from.role != RoleSystem || from.fits {
		return false
	}
	return from.isNew || jsonscan.ParseFields(from.original).Object("metadata").IsTrue(systemRoleMark)
}

// convertMisplacedSystem makes those messages the user's that stand where Claude rejects their role, such as
// before a question, or after a cut has taken theirs.
func (c *conversation) convertMisplacedSystem() {
	for first := 0; first < len(c.turns); first++ {
		end := first
		for end < len(c.turns) && c.turns[end].role == RoleSystem {
			end++
		}
		followsUser := first > 0 && c.turns[first-1].role != RoleAssistant
		precedesReply := end == len(c.turns) || c.turns[end].role == RoleAssistant
		for _, t := range c.turns[first:end] {
			if t.pieces[0].from.mayKeepRole && !(followsUser && precedesReply) {
				t.quoteAsUser()
			}
		}
		first = end
	}
}
