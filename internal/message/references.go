package message

import (
	"bytes"
	"math"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Some parts are valid only beside a part of another message. A window keeps both ends where it
// can. Where a cut, a summary or an edit has taken one, rendering removes the reference:
//
//	a call or an output   names the program that made it         linkPrograms
//	a later result        names a call that was answered before  later.go
//	a citation            names its source by position           citations.go

// Ties is what a part declares about parts of other messages, beyond the id that pairs a call with
// its result. Ids are hashes like Part.ID, and 0 where there is none.
type Ties struct {
	// Program is the id of code or of a tool that runs at the provider, and may call other tools.
	Program uint64
	// Caller is the Program that the part belongs to. Ends says that the part is its output.
	Caller uint64
	Ends   bool
	// Running marks a call or a result after which the model goes on while the tool runs. The
	// final result comes later.
	Running bool
	// Alone marks a call or a result that its provider accepts without a counterpart.
	Alone bool
}

// MayNameProgram reports whether a part of a message may have a Ties.Caller without being a result.
// It is much faster than Read.
func MayNameProgram(json []byte) bool {
	// Claude's SDKs write "caller":{"type":"direct"} into every call.
	if at := bytes.Index(json, []byte(`"caller"`)); at >= 0 {
		for _, key := range [...]string{`"tool_id"`, `"toolId"`, `"caller_id"`, `"callerId"`} {
			if bytes.Contains(json[at:], []byte(key)) {
				return true
			}
		}
	}
	return bytes.Contains(json, []byte(`program_output"`))
}

// Ties returns the ties of part i.
func (m *Message) Ties(i int) Ties {
	p := &m.Parts[i]
	raw := p.Raw.Of(m.b)
	var t Ties
	switch {
	case p.Shape == Anthropic && p.Kind == KindCall:
		t.Caller = callerOf(raw)
		if !hasType(raw, "tool_use") {
			t.Program = p.ID
		}
	case p.Shape == Anthropic && p.Kind == KindResult && hasType(raw, "tool_result"):
		t.Running = isMember(text(raw, "status"), "running")
	case p.Shape == Anthropic && p.Kind == KindResult:
		t.Caller, t.Ends = p.ID, true

	case p.Shape == AISDKModel && p.Kind == KindCall:
		t.Caller = callerOf(member(member(raw, "providerOptions"), "anthropic", "openai"))
		if m.hosted(p) {
			t.Program = p.ID
		}
	case p.Shape == AISDKModel && p.Kind == KindResult && m.hosted(p):
		t.Caller, t.Ends = p.ID, true

	case p.Shape != Responses:
	case p.Kind == KindCall, p.Kind == KindResult, p.Kind == KindCallResult:
		t.Caller = callerOf(raw)
		t.Running = p.Kind == KindCall && isTrue(raw, "async")
		t.Alone = standsAlone(raw)
	case p.Kind == KindOther && hasType(raw, "program"):
		t.Program = hashID(text(raw, "call_id", "callId"))
	case p.Kind == KindOther && hasType(raw, "program_output"):
		t.Caller, t.Ends = hashID(text(raw, "call_id", "callId")), true
	}
	return t
}

// callerOf returns the id in the field "caller" of an object, 0 for a direct call.
func callerOf(v []byte) uint64 {
	return hashID(text(member(v, "caller"), "tool_id", "toolId", "caller_id", "callerId"))
}

func hashID(id []byte) uint64 {
	if id == nil {
		return 0
	}
	return max(jsonscan.Hash(id), 1)
}

// ChangesTools reports whether the message is a system message that adds or removes tools, or
// is a settingsItem. All later replies depend on it.
func (m *Message) ChangesTools() bool {
	if m.Role != RoleSystem {
		return false
	}
	return slices.ContainsFunc(m.Parts, func(p Part) bool { return p.Kind == KindOther && changesTools(p.Raw.Of(m.b)) })
}

// MayChangeTools reports whether ChangesTools may be true of a message. It is much faster than
// Read.
func MayChangeTools(json []byte) bool {
	return bytes.Contains(json, []byte("ddition")) || bytes.Contains(json, []byte("emoval")) || bytes.Contains(json, []byte(settingsItem))
}

// CarriesToolChanges reports whether a format has messages that add or remove tools.
func CarriesToolChanges(format string) bool {
	shape := Shape(format)
	return shape == Anthropic || shape == Bedrock || shape == Responses
}

func changesTools(part []byte) bool {
	return hasType(part, "additional_tools", "tool_addition", "tool_removal", settingsItem) || member(part, "toolAddition", "toolRemoval") != nil
}

// settingsItem is the type of the item of Responses that changes settings, such as the reasoning
// effort, until the next one does.
const settingsItem = "configuration_update"

func (t *turn) changesSettings() bool {
	return t.role == RoleSystem && hasType(t.newest().Raw, settingsItem)
}

// canMergeSettings reports whether t and next are each a settingsItem, and one item can say both. Two
// changes of tools apply one after the other.
func (t *turn) canMergeSettings(next *turn) bool {
	if !t.changesSettings() || !next.changesSettings() {
		return false
	}
	return member(t.newest().Raw, "tools") == nil || member(next.newest().Raw, "tools") == nil
}

// mergeSettings makes one settingsItem of two that a cut has left side by side. The settings of
// next replace those of t.
func (t *turn) mergeSettings(next *turn) {
	older, newer := t.newest(), next.newest()
	isNoSetting := func(key, value []byte) bool { return value[0] == 'n' || isMember(key, "id") }
	set := without(newer.Raw, isNoSetting)
	for _, group := range [...]string{"reasoning", "text"} {
		if settings := member(set, group); len(settings) > 0 && settings[0] == '{' {
			set = with(set, group, merged(settings, member(older.Raw, group)))
		}
	}
	newer.Raw = merged(set, without(older.Raw, isNoSetting))
	older.Raw = nil
	t.pieces = append(t.pieces, newer)
}

// program is a Ties.Program whose output has not come yet.
type program struct {
	piece   *Piece
	members []*Piece // the calls that it has made, and their results
}

// programs are the open programs of a conversation.
type programs struct {
	open map[uint64]*program
	// interrupted says that the user has spoken since one of them last went on.
	interrupted bool
}

// linkPrograms makes calls whose program is missing direct calls, and omits outputs without their
// program and programs that were abandoned. Other formats have no programs.
func (c *conversation) linkPrograms() {
	var all programs
	for _, from := range c.stored {
		all.interrupted = len(all.open) > 0 && (all.interrupted || from.begins)
		for i := range from.pieces {
			if p := &from.pieces[i]; p.Shape == c.to.shape {
				all.link(p)
			}
		}
		replies := from.role == RoleAssistant || from.item
		if all.interrupted && replies && slices.ContainsFunc(from.pieces, func(p Piece) bool { return p.speaks() }) {
			all.abandon(from.index)
		}
	}
	if all.interrupted {
		all.abandon(math.MaxInt) // the next message may still go on with it
	}
	for _, open := range all.open {
		open.piece.from.until = math.MaxInt
		open.piece.provisional = true
	}
	if !slices.ContainsFunc(c.stored, func(s *stored) bool { return s.unlinked }) {
		return
	}
	if c.to.shape == Responses {
		c.unlinkReasoning()
	}
	for _, from := range c.stored {
		from.omitPieces(Incomplete, func(p *Piece) bool { return p.unlinked })
	}
}

// unlinkReasoning takes along the reasoning before an item that is omitted. The other items of that
// reply would need it, so they lose their ids.
func (c *conversation) unlinkReasoning() {
	var thoughts []*Piece // right before the piece at hand
	bare := false
	for _, from := range c.stored {
		for i := range from.pieces {
			switch p := &from.pieces[i]; {
			case p.Kind == KindReasoning:
				thoughts, bare = append(thoughts, p), false
				continue
			case p.unlinked:
				for _, thought := range thoughts {
					thought.unlinked, bare = true, true
				}
			case p.Kind == KindResult || from.begins:
				bare = false
			case bare:
				(&turn{pieces: []*Piece{p}}).forgetItems()
			}
			thoughts = nil
		}
	}
}

// link takes the next piece of the conversation.
func (all *programs) link(p *Piece) {
	if id := p.ties.Program; id != 0 {
		if all.open == nil {
			all.open = map[uint64]*program{}
		}
		all.open[id] = &program{piece: p}
	}
	if p.ties.Caller == 0 {
		return
	}
	caller := all.open[p.ties.Caller]
	switch {
	case caller == nil && p.ties.Ends:
		p.unlinked, p.from.unlinked = true, true
		return
	case caller == nil:
		p.forgetCaller()
		return
	case p.ties.Ends:
		delete(all.open, p.ties.Caller)
	default:
		caller.members = append(caller.members, p)
	}
	all.interrupted = false
	caller.piece.from.until = max(caller.piece.from.until, p.from.index)
}

// abandon ends the open programs, which the message at position at has shown to have no output.
func (all *programs) abandon(at int) {
	for _, open := range all.open {
		p := open.piece
		p.from.until = max(p.from.until, at)
		// The selector has judged a search that calls no tools, as it does any call.
		if len(open.members) > 0 || p.Shape == Responses {
			p.unlinked, p.from.unlinked = true, true
		}
		for _, member := range open.members {
			member.forgetCaller()
		}
	}
	all.open, all.interrupted = nil, false
}

// forgetCaller removes the reference to a program.
func (p *Piece) forgetCaller() {
	p.from.lose(p.part, Incomplete)
	p.from.fits = false
	switch {
	case p.Raw == nil:
	case p.Shape == AISDKModel:
		p.Raw = omit(p.Raw, "providerOptions")
	case p.Shape == Responses: // the id would need the reasoning before the program
		p.Raw = omit(p.Raw, "caller", "id")
	default:
		p.Raw = omit(p.Raw, "caller")
	}
}
