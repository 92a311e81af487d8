package transfer

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"github.com/fastpaca/context-store/cmd/fastpaca/transfer/chatfile"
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

// printColumns prints which column has which meaning.
func printColumns(w io.Writer, columns []chatfile.Column) {
	var mapped, ignored []string
	for _, c := range columns {
		if c.Meaning == "" {
			ignored = append(ignored, fmt.Sprintf("%q", c.Name))
		} else {
			mapped = append(mapped, fmt.Sprintf("%s=%q", c.Meaning, c.Name))
		}
	}
	if mapped != nil {
		fmt.Fprintf(w, "columns: %s\n", strings.Join(mapped, " "))
	}
	if ignored != nil {
		fmt.Fprintf(w, "ignored, and kept only as metadata of the messages: %s\n", strings.Join(ignored, " "))
	}
}
