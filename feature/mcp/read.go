package mcp

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/fastpaca/context-store/feature/core"
)

const (
	defaultAround = 3
	// maxAround bounds the messages on each side of a hit, and maxText the bytes of each.
	maxAround = 20
	maxText   = 8 << 10
)

type readInput struct {
	Context string `json:"context_id" jsonschema:"of the hit"`
	Seq     int64  `json:"seq" jsonschema:"of the hit, or from the note in a shortened tool result; 0 is the start of the conversation"`
	Offset  int    `json:"offset,omitempty" jsonschema:"byte of that message's text to start at; default 0"`
	Around  *int   `json:"around,omitempty" jsonschema:"messages before and after it, 0 to 20; default 3, or 0 with an offset"`
}

type readOutput struct {
	Messages []quotedMessage `json:"messages"`
}

type quotedMessage struct {
	Seq       int64  `json:"seq"`
	Role      string `json:"role"`
	Time      string `json:"inserted_at"`
	Text      string `json:"text"`
	Truncated bool   `json:"truncated,omitempty" jsonschema:"text is only a part of the message"`
	Offset    int    `json:"offset,omitempty" jsonschema:"byte at which this part starts"`
	Next      int    `json:"next_offset,omitempty" jsonschema:"offset of the next part; absent in the last one"`
	Total     int    `json:"total_bytes,omitempty" jsonschema:"size of the whole text, if it is truncated"`
}

func (t tools) read(ctx context.Context, _ *sdk.CallToolRequest, in readInput) (*sdk.CallToolResult, readOutput, error) {
	out := readOutput{Messages: []quotedMessage{}}
	around := defaultAround
	if in.Around != nil {
		around = *in.Around
	} else if in.Offset > 0 {
		around = 0 // the neighbors would be repeated with every part
	}
	if around < 0 || around > maxAround || in.Seq < 0 || in.Offset < 0 {
		return nil, out, fmt.Errorf(`"around" must be from 0 to %d, and "seq" and "offset" at least 0`, maxAround)
	}
	seq := max(in.Seq, 1)
	stored, err := messagesAround(ctx, t.store.Chat(in.Context), uint64(seq), uint64(around))
	if err != nil {
		return nil, out, err
	}
	found := false
	for _, m := range stored {
		quoted := quotedMessage{Seq: int64(m.Seq), Time: m.Fields().Text("inserted_at")}
		role, text := readableText(m.JSON)
		offset := 0
		if quoted.Seq == seq {
			offset, found = in.Offset, true
		}
		if offset > len(text) {
			return nil, out, fmt.Errorf(`"offset" must be at most %d, the size of this message's text`, len(text))
		}
		quoted.Role = role
		quoted.setPart(text, offset)
		out.Messages = append(out.Messages, quoted)
	}
	// Without an offset, the messages at its place are still of use.
	if in.Offset > 0 && !found {
		return nil, out, fmt.Errorf(`message %d was edited or removed, or does not exist; search again, or read without "offset"`, seq)
	}
	return nil, out, nil
}

// messagesAround returns the messages of the live view at the place of seq, and around it. Hits name
// steps, so runs are not joined.
func messagesAround(ctx context.Context, chat core.Chat, seq, around uint64) ([]core.Message, error) {
	info, err := chat.Describe(ctx, core.WithEdits)
	if err != nil {
		return nil, err
	}
	if info.Deleted() {
		return nil, errors.New("this conversation was deleted")
	}
	// An edited message has a new seq, but the place of the one that it replaced.
	place, live := info.Edits.Place(seq)
	if !live {
		place = seq
	}
	from, err := chat.Page(ctx, core.Range{View: core.LiveSteps, From: place, Limit: around + 1})
	if err != nil || around == 0 || place == 1 {
		return from.Messages, err
	}
	before, err := chat.Page(ctx, core.Range{View: core.LiveSteps, Before: place, Limit: around})
	return slices.Concat(before.Messages, from.Messages), err
}

// setPart sets the text of m to at most maxText bytes of text from offset on. No character is
// split, so the parts add up to the text.
func (m *quotedMessage) setPart(text []byte, offset int) {
	from := runeStart(text, offset)
	to := runeStart(text, min(from+maxText, len(text)))
	m.Text = strings.ToValidUTF8(string(text[from:to]), "")
	if to-from < len(text) {
		m.Truncated, m.Offset, m.Total = true, from, len(text)
	}
	if to < len(text) {
		m.Next = to
	}
}

// runeStart moves an offset back to the start of its character.
func runeStart(text []byte, at int) int {
	earliest := max(at-utf8.UTFMax+1, 0)
	for at > earliest && at < len(text) && !utf8.RuneStart(text[at]) {
		at--
	}
	return at
}
