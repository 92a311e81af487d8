package message

import "bytes"

// The AI SDK splits a reasoning item of OpenAI Responses into one part for each paragraph of its
// summary. Each part names the item in its metadata. The encrypted reasoning is in all of them, or
// after a stream in the last one.

// openAIMetadata returns what the AI SDK has noted for OpenAI in a part, nil if there is nothing.
func openAIMetadata(part []byte) []byte {
	return member(member(part, "providerOptions", "providerMetadata"), "openai", "azure")
}

// reasoningItemID returns the id of the item that part i was made from, nil if it is no such part.
func (m *Message) reasoningItemID(i int) []byte {
	if !m.isAISDKReasoning(i) {
		return nil
	}
	return text(openAIMetadata(m.Parts[i].Raw.Of(m.b)), "itemId")
}

func (m *Message) isAISDKReasoning(i int) bool {
	if i < 0 || i >= len(m.Parts) {
		return false
	}
	p := &m.Parts[i]
	return p.Kind == KindReasoning && (p.Shape == AISDK || p.Shape == AISDKModel)
}

// continuesReasoning reports whether part i belongs to the same item as the part before it.
func (m *Message) continuesReasoning(i int) bool {
	id := m.reasoningItemID(i)
	return id != nil && bytes.Equal(id, m.reasoningItemID(i-1))
}

// reasoningItem returns the item of Responses that begins with part i, and the number of its parts.
// The item is nil if there is none, or it lacks its encrypted reasoning.
//
// The item gets no id. OpenAI accepts encrypted reasoning without one, but with an id it requires
// the ids of the items that followed, which a cut or an edit may have removed.
func (m *Message) reasoningItem(i int) (item []byte, parts int) {
	if !m.isAISDKReasoning(i) || m.continuesReasoning(i) {
		return nil, 0
	}
	parts = 1
	for m.continuesReasoning(i + parts) {
		parts++
	}
	var summary [][]byte
	var sealed []byte
	for _, p := range m.Parts[i : i+parts] {
		raw := p.Raw.Of(m.b)
		words := said(raw, "text")
		if member(raw, "text") == nil {
			words = decodeAISDK4Reasoning(raw).Text
		}
		if m.langChain { // its standard block
			words = said(raw, "reasoning")
			if found := text(merged(raw, member(raw, "extras")), "encrypted_content"); found != nil {
				sealed = found
			}
		}
		if len(words) > len(`""`) {
			summary = append(summary, jsonObject("type", "summary_text", "text", words))
		}
		if found := text(openAIMetadata(raw), "reasoningEncryptedContent"); found != nil {
			sealed = found
		}
	}
	if sealed == nil {
		return nil, 0
	}
	return jsonObject("type", "reasoning", "summary", jsonArray(summary), "encrypted_content", sealed), parts
}

// compactionItem returns the item of Responses that the AI SDK has stored as part i, nil if that is
// no compaction of OpenAI's.
func (m *Message) compactionItem(i int) []byte {
	if m.Role != RoleAssistant || m.Parts[i].Kind != KindOther || !isMember(m.partField(i, "kind"), "openai.compaction") {
		return nil
	}
	meta := openAIMetadata(m.Parts[i].Raw.Of(m.b))
	sealed := text(meta, "encryptedContent")
	if sealed == nil {
		return nil
	}
	return jsonObject("type", "compaction", "id", text(meta, "itemId"), "encrypted_content", sealed)
}
