package cli

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/message"
)

// blob matches base64 data, such as a file or a signature, inside a part that is shown as JSON.
var blob = regexp.MustCompile(`[A-Za-z0-9+/_=-]{200,}`)

// bodyOf renders a message for people, in any provider's format: its text, and a labelled line for
// each other part.
func bodyOf(m client.Message) string {
	if m.Erased {
		return "(purged)"
	}
	var parsed message.Message
	if parsed.Read(m.JSON) != nil {
		return string(m.JSON)
	}
	var lines []string
	for block := range parsed.Blocks(message.ForReading) {
		lines = append(lines, describeBlock(&block))
	}
	if len(lines) == 0 {
		return "(no text)"
	}
	return strings.Join(lines, "\n")
}

func describeBlock(block *message.Block) string {
	switch block.Kind {
	case message.KindText:
		return string(block.Text)
	case message.KindReasoning:
		return strings.TrimSpace("[reasoning] " + string(block.Text))
	case message.KindMedia:
		return "[attachment]"
	case message.KindCall:
		return strings.TrimSpace("[tool call] " + block.Name + " " + shortJSON(block.Text))
	case message.KindResult:
		return "[tool result] " + shortJSON(block.Text)
	}
	return shortJSON(block.Text)
}

// shortJSON returns JSON without white space and base64 data, and any other text as it is.
func shortJSON(text []byte) string {
	var b bytes.Buffer
	if json.Compact(&b, text) != nil {
		return string(text)
	}
	return blob.ReplaceAllString(b.String(), "...")
}
