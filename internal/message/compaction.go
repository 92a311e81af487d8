package message

import "slices"

// Claude's compaction block is a summary that replaces all messages and blocks before it. Claude
// ignores those before an unsigned block, and rejects a request with any before a signed one.
// OpenAI's compaction item is different: only OpenAI can read it, and messages may stay before it.

// ReplacesEarlier reports whether part i is a compaction block of Claude. One without content is a
// compaction that has failed.
func (m *Message) ReplacesEarlier(i int) bool {
	p := &m.Parts[i]
	if p.Kind == KindText {
		return m.compactionMetadata(i) != nil
	}
	return p.Kind == KindCompaction && m.inContent(p) && text(p.Raw.Of(m.b), "content") != nil
}

// compactionMetadata returns the metadata of text i if that is how the AI SDK stores a compaction
// block, else nil.
func (m *Message) compactionMetadata(i int) []byte {
	p := &m.Parts[i]
	if m.Role != RoleAssistant || p.Empty || !m.inContent(p) {
		return nil
	}
	for _, name := range [...]string{"providerOptions", "providerMetadata"} {
		if meta := m.partField(i, name); meta != nil && hasType(member(meta, "anthropic"), "compaction") {
			return meta
		}
	}
	return nil
}

// isAISDKCompaction reports whether part i is how the AI SDK stores a provider's compaction.
func (m *Message) isAISDKCompaction(i int) bool {
	return m.Parts[i].Kind == KindText && m.ReplacesEarlier(i) || m.compactionItem(i) != nil
}

// IsSignedCompaction reports whether the message is a signed compaction block and nothing else.
func (m *Message) IsSignedCompaction() bool {
	return len(m.Parts) == 1 && m.ReplacesEarlier(0) && text(m.Parts[0].Raw.Of(m.b), "signature") != nil
}

// noteCompaction marks the compaction blocks of the message at hand.
func (c *conversation) noteCompaction(from *stored) {
	for i := range from.pieces {
		p := &from.pieces[i]
		if !c.m.ReplacesEarlier(p.part) {
			continue
		}
		p.compacts, c.compacted = true, from
		if c.m.Parts[p.part].Kind == KindText {
			c.restoreCompaction(p, c.m.compactionMetadata(p.part))
			continue
		}
		// A summary may have been stored as a system message, where Claude rejects the block.
		if from.role == RoleSystem {
			from.role, from.fits = RoleAssistant, false
		}
		// Python's SDK adds these, and Claude rejects a field that it has not returned.
		clean := without(p.Raw, func(key, value []byte) bool { return value[0] == 'n' && isMember(key, "citations", "text") })
		if p.Kind == KindOther && len(clean) < len(p.Raw) {
			p.Raw, from.fits = clean, false
		}
	}
}

// restoreCompaction converts a text of the AI SDK that its metadata marks as a compaction block.
func (c *conversation) restoreCompaction(p *Piece, meta []byte) {
	switch c.to.shape {
	case AISDK, AISDKModel:
		p.Meta = meta
	case Anthropic:
		block := member(meta, "anthropic")
		p.Raw = jsonObject("type", "compaction", "content", p.Text, "signature", text(block, "signature"),
			"encrypted_content", text(block, "encrypted_content", "encryptedContent"))
		p.Kind, p.Shape, p.from.fits = KindOther, Anthropic, false
	default:
		p.Raw, p.from.fits = nil, false
	}
}

// dropCompacted omits all that the newest compaction block replaces. The system prompt stays.
func (c *conversation) dropCompacted() {
	if c.compacted == nil {
		return
	}
	if c.first > 0 { // it replaces other segments too
		c.contextual = true
	}
	leading := true
	for _, from := range c.stored[:c.compacted.index-c.first] {
		leading = leading && from.role == RoleSystem
		if !leading || from.fits && c.to.system != nil { // the block has the changes of tools
			from.omitPieces(NotConverted, func(*Piece) bool { return true })
			from.files = fileCount{}
		}
	}
	var newest int
	for _, p := range slices.Backward(c.compacted.pieces) {
		if p.compacts {
			newest = p.part
			break
		}
	}
	c.compacted.omitPieces(NotConverted, func(p *Piece) bool { return p.part < newest })
}

// beginsWithCompaction reports whether the turn begins with a block that is sent as such.
func (t *turn) beginsWithCompaction() bool {
	return t.pieces[0].compacts && t.pieces[0].Kind == KindOther
}
