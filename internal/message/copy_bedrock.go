package message

// unchangedBedrock is format.unchanged: see copy_formats.go.
func unchangedBedrock(c *copier, o plainObject) Role {
	role := o.speaker()
	if o.has != fieldRole|fieldContent || role != RoleUser && role != RoleAssistant {
		return RoleNone
	}
	if role == RoleUser && len(c.open) > 0 {
		return roleIf(RoleTool, o.allOf(fieldContent, c.addBedrockResult))
	}
	speaks := false
	known := o.allOf(fieldContent, func(p plainObject) bool {
		switch {
		case p.has == fieldText:
			speaks = true
			return c.keepsText(p.get(fieldText), role)
		case role != RoleAssistant:
		case p.has == fieldBedrockReasoning:
			c.thinks = true
			return isSignedBedrockReasoning(p.get(fieldBedrockReasoning))
		case p.has == fieldBedrockCall:
			speaks = true
			return c.addBedrockCall(p.get(fieldBedrockCall))
		}
		return false
	})
	return roleIf(role, known && speaks)
}

func isSignedBedrockReasoning(json []byte) bool {
	var reasoning, words plainObject
	if !reasoning.read(json) || reasoning.has != fieldReasoningText || !words.read(reasoning.get(fieldReasoningText)) {
		return false
	}
	return words.has == fieldText|fieldSignature && words.begins(fieldText, `"`) && isFilledString(words.get(fieldSignature))
}

func (c *copier) addBedrockCall(json []byte) bool {
	var call plainObject
	if !call.read(json) || !call.hasOnly(fieldBedrockID|fieldName|fieldInput|fieldType) {
		return false
	}
	// Other types run at Bedrock.
	ofApplication := call.lacks(fieldType) || call.is(fieldType, `"tool_use"`)
	return ofApplication && c.addCall(call.get(fieldBedrockID))
}

func (c *copier) addBedrockResult(p plainObject) bool {
	var result plainObject
	if p.has != fieldBedrockResult || !result.read(p.get(fieldBedrockResult)) || !result.hasOnly(fieldBedrockID|fieldContent|fieldStatus) {
		return false
	}
	plainOutput := result.allOf(fieldContent, func(block plainObject) bool {
		return block.has == fieldText && block.begins(fieldText, `"`) || block.has == fieldJSON && !holdsFiles(block.json)
	})
	return plainOutput && c.addResult(result.get(fieldBedrockID))
}
