package gateway

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// deltaRule says what a known type of delta adds to its block, as Anthropic's SDKs have it. The
// delta's other fields, such as estimated_tokens, describe the stream. Claude rejects a block that
// has them.
type deltaRule struct {
	blocks   []string // the types of blocks that it belongs to
	appends  string   // the field whose pieces are joined, if any
	replaces []string // the fields that arrive whole
}

var deltaRules = map[string]deltaRule{
	"text_delta":       {blocks: []string{"text"}, appends: "text"},
	"citations_delta":  {blocks: []string{"text"}, appends: "citations"},
	"input_json_delta": {blocks: []string{"tool_use", "server_tool_use", "mcp_tool_use"}, appends: "partial_json"},
	"thinking_delta":   {blocks: []string{"thinking"}, appends: "thinking"},
	"signature_delta":  {blocks: []string{"thinking"}, replaces: []string{"signature"}},
	"compaction_delta": {blocks: []string{"compaction"}, replaces: []string{"content", "encrypted_content"}},
}

// streamedBlock is a block of a reply from Claude. Until its first delta it keeps its JSON,
// because merging would join the elements of an array that have the same "index".
type streamedBlock struct {
	merged
	// accepts is the type of delta that the block has last accepted.
	accepts string
}

// wholeBlock returns a block with a copy of this JSON.
func wholeBlock(text []byte) *streamedBlock {
	return &streamedBlock{merged: merged{value: bytes.Clone(text)}}
}

// addDelta merges a delta. One of an unknown type adds all of its fields.
func (b *streamedBlock) addDelta(delta jsonscan.Node) error {
	if b.kind == 0 {
		if err := b.addFields(jsonscan.ParseTree(b.value)); err != nil {
			return err
		}
	}
	deltaType := delta.Text("type")
	rule, known := deltaRules[string(deltaType)]
	if known && string(deltaType) != b.accepts {
		if b.belongsToOtherRule(rule) {
			return nil
		}
		b.accepts = string(deltaType)
	}
	if citation := delta.Get("citation").JSON(); citation != nil {
		delta = jsonscan.ParseTree(jsonscan.Fields{{"citations", jsonscan.AppendList(nil, [][]byte{citation})}}.Encode())
	}
	if !known {
		return b.addFields(delta, "type")
	}
	for field := range delta.Children() {
		switch {
		case string(field.Name()) == rule.appends:
			if err := b.field(field.Name()).add(field); err != nil {
				return err
			}
		case slices.Contains(rule.replaces, string(field.Name())):
			b.field(field.Name()).replace(field)
		}
	}
	return nil
}

// belongsToOtherRule reports whether the block is of a known type that the rule is not for. The
// SDKs skip such a delta. A block of an unknown type may use any delta.
func (b *streamedBlock) belongsToOtherRule(rule deltaRule) bool {
	blockType := jsonscan.String(b.scalar("type"))
	if slices.Contains(rule.blocks, blockType) {
		return false
	}
	for _, other := range deltaRules {
		if slices.Contains(other.blocks, blockType) {
			return true
		}
	}
	return false
}
