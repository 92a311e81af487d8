package ring

// Note is what intake has learned about a message beyond its flags and parts. From state machine
// version 4 on, an aux may begin with notes. Each has the form of a part:
//
//	uvarint(Skipped) | 3 | Shortened u32 | Generation u16 | bits u16
//
// The state machine reads only the first, so later releases can add more without a new version.
// The second is a Key.
type Note struct {
	// Skipped and Shortened are the tokens that skip_parts and max_tool_result_tokens would save,
	// under the policy that the context had at intake.
	Skipped, Shortened uint32
	// Generation is that of the reader of parts that has derived the facts.
	Generation uint16
	// Vanishes says that skip_parts would leave nothing of the message.
	Vanishes bool
	// Steps says that the message holds tool calls together with their results.
	Steps bool
	// Signed says that the message has reasoning which the provider has signed.
	Signed bool
	// Ending is known from state machine version 7 on, for a message that holds whole tool steps.
	Ending Ending
}

// Ending says what comes last in a message.
type Ending uint8

const (
	EndingUnknown Ending = iota
	EndsWithStep
	EndsWithReply
)

const (
	noteVanishes = 1 << 48
	noteSteps    = 1 << 49
	noteSigned   = 1 << 50

	noteEndingShift, noteEndingMask = 51, 3
)

// AppendNote appends a note. It counts as one of the parts that BeginAux has announced.
func AppendNote(dst []byte, n Note) []byte {
	word := uint64(n.Shortened) | uint64(n.Generation)<<32 | uint64(n.Ending)<<noteEndingShift
	if n.Vanishes {
		word |= noteVanishes
	}
	if n.Steps {
		word |= noteSteps
	}
	if n.Signed {
		word |= noteSigned
	}
	return AppendPart(dst, Part{Tokens: n.Skipped, Kind: partNote, ID: word})
}

// NoteOf returns the first note of an aux, or the zero Note if it has none.
func NoteOf(aux []byte) Note {
	// Most messages have no note, and small counts: parts, tokens, kind.
	if len(aux) < 3 || aux[0]|aux[1] < 0x80 && aux[2] != partNote {
		return Note{}
	}
	r := ReadAux(aux)
	p, ok := r.entry()
	if !ok || p.Kind != partNote {
		return Note{}
	}
	return Note{
		Skipped:    p.Tokens,
		Shortened:  uint32(p.ID),
		Generation: uint16(p.ID >> 32),
		Vanishes:   p.ID&noteVanishes != 0,
		Steps:      p.ID&noteSteps != 0,
		Signed:     p.ID&noteSigned != 0,
		Ending:     Ending(p.ID >> noteEndingShift & noteEndingMask),
	}
}
