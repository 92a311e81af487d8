package transfer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/fastpaca/context-store/cmd/fastpaca/transfer/chatfile"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

const (
	// previewMessages and previewBytes bound the beginning of a conversation that a dry run shows.
	previewMessages = 20
	previewBytes    = 16 << 20
	// previewWidth is how many characters of each message are shown.
	previewWidth = 200
)

// preview is the beginning of the first conversation of a dry run.
type preview struct {
	entry    *contextEntry
	messages [][]byte
	size     int
}

func (p *preview) add(message []byte) {
	if len(p.messages) < previewMessages && p.size < previewBytes {
		p.messages = append(p.messages, message)
		p.size += len(message)
	}
}

// print prints the messages as a read with format=openai returns them.
func (p *preview) print(w io.Writer) {
	var window struct{ Messages []json.RawMessage }
	rendered, _, err := message.Render([]byte{'{'}, "openai", slices.Values(p.messages), 0)
	if err == nil {
		err = json.Unmarshal(append(rendered, '}'), &window)
	}
	if err != nil {
		fmt.Fprintf(w, "the first conversation cannot be shown: %v\n", err)
		return
	}
	if p.entry.Metadata != nil {
		fmt.Fprintf(w, "its metadata: %s\n", previewLine(p.entry.Metadata))
	}
	fmt.Fprintln(w, "a model gets it like this, as far as it fits the budget:")
	for _, m := range window.Messages {
		fmt.Fprintf(w, "  %s\n", previewLine(m))
	}
	if rest := int(p.entry.LastSeq) - len(p.messages); rest > 0 {
		fmt.Fprintf(w, "  ... and %d more messages\n", rest)
	}
}

// previewLine returns JSON as one short line that cannot control a terminal.
func previewLine(text []byte) string {
	var compact bytes.Buffer
	_ = json.Compact(&compact, text) // it has been checked
	line := fmt.Sprintf("%.*s", previewWidth, compact.Bytes())
	if len(line) < compact.Len() {
		line += "..."
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, line)
}

// printColumns prints the columns that no model gets. A dry run also has the meanings of the others.
func printColumns(w io.Writer, columns []chatfile.Column, dryRun bool) {
	var mapped, ignored []string
	for _, c := range columns {
		switch c.Meaning {
		case "":
			ignored = append(ignored, fmt.Sprintf("%q", c.Name))
		case chatfile.Changing:
			fmt.Fprintf(w, "warning: %q changes within a conversation; if it tells conversations apart, name it in --column conversation=NAME,NAME\n", c.Name)
		case chatfile.HasTimes:
			fmt.Fprintf(w, "warning: kept the order of the file, although %q has times; sort by them with --column time=NAME\n", c.Name)
		default:
			mapped = append(mapped, fmt.Sprintf("%s=%q", c.Meaning, c.Name))
		}
	}
	if mapped != nil && dryRun {
		fmt.Fprintf(w, "columns: %s\n", strings.Join(mapped, " "))
	}
	if ignored != nil {
		fmt.Fprintf(w, "no model gets these fields, which are kept as metadata: %s\n", strings.Join(ignored, " "))
		fmt.Fprintln(w, "to list or erase conversations by one of them, such as an organization, name all owners in --column owner=NAME,NAME")
	}
}

// partTypesMax bounds the types that unsentParts names.
const partTypesMax = 100

// unsentParts counts the imported parts that no model gets, by type, and the replies without any other.
type unsentParts struct {
	emptyReplies int
	counts       map[string]int
	scratch      message.Message
}

func (u *unsentParts) add(text []byte) {
	m := &u.scratch
	if m.Read(text) != nil {
		return // the store reports it
	}
	if m.Role == message.RoleAssistant && !slices.ContainsFunc(m.Parts, hasContent) {
		u.emptyReplies++
	}
	if !slices.Contains([]message.Shape{message.Any, message.Chat, message.Own, message.AISDK}, m.Shape) {
		return // a provider gets all parts of its own messages
	}
	for i, p := range m.Parts {
		if p.Kind != message.KindOther || p.Shape != message.Any {
			continue
		}
		kind := fmt.Sprintf("%.40q", jsonscan.String(m.TypeOf(i)))
		if u.counts[kind] == 0 && len(u.counts) >= partTypesMax {
			kind = "others"
		}
		u.counts[kind]++
	}
}

// hasContent reports whether some model can read a part. Reasoning counts, since sessions have it as a
// message of its own.
func hasContent(p message.Part) bool {
	isUnknown := p.Kind == message.KindOther && p.Shape == message.Any
	return !isUnknown && !p.Empty && p.Kind != message.KindMarker
}

func (u *unsentParts) print(w io.Writer) {
	if u.emptyReplies > 0 {
		fmt.Fprintf(w, "warning: %d replies are empty, so no model gets them; if another field has their text, move it to \"content\"\n", u.emptyReplies)
	}
	for _, kind := range slices.Sorted(maps.Keys(u.counts)) {
		fmt.Fprintf(w, "no model gets %d parts of the type %s, which are kept in the history\n", u.counts[kind], kind)
	}
}
