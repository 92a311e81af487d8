package message

import (
	"math/bits"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// fieldSet is a set of the fields that the fast path (copy.go) knows.
type fieldSet uint64

const (
	fieldRole fieldSet = 1 << iota
	fieldType
	fieldID
	fieldContent
	fieldParts
	fieldText
	fieldName
	fieldStatus
	fieldToolCalls
	fieldToolCallID
	fieldFunction
	fieldArguments
	fieldIndex
	fieldRefusal
	fieldAudio
	fieldFunctionCall
	fieldAnnotations
	fieldReasoningContent
	fieldInput
	fieldToolUseID
	fieldIsError
	fieldThinking
	fieldSignature
	fieldCitations
	fieldCaller
	fieldCallID
	fieldOutput
	fieldPhase
	fieldLogprobs
	fieldSummary
	fieldEncryptedContent
	fieldMetadata
	fieldState
	fieldUICallID
	fieldToolName
	fieldErrorText
	fieldProviderMetadata
	fieldCallProviderMetadata
	fieldStep // this and the next mark a reply that is stored in steps
	fieldOffset
	fieldAnswerKey // the AI SDK adapter adds it to each question
	fieldGeminiCall
	fieldGeminiResult
	fieldArgs
	fieldResponse
	fieldThought
	fieldThoughtSignature
	fieldBedrockCall
	fieldBedrockResult
	fieldBedrockID
	fieldBedrockReasoning
	fieldReasoningText
	fieldJSON

	knownFields = iota
)

// fieldsByKey finds a field by its key, without the quotes.
var fieldsByKey = map[string]fieldSet{
	"role":                 fieldRole,
	"type":                 fieldType,
	"id":                   fieldID,
	"content":              fieldContent,
	"parts":                fieldParts,
	"text":                 fieldText,
	"name":                 fieldName,
	"status":               fieldStatus,
	"tool_calls":           fieldToolCalls,
	"tool_call_id":         fieldToolCallID,
	"function":             fieldFunction,
	"arguments":            fieldArguments,
	"index":                fieldIndex,
	"refusal":              fieldRefusal,
	"audio":                fieldAudio,
	"function_call":        fieldFunctionCall,
	"annotations":          fieldAnnotations,
	"reasoning_content":    fieldReasoningContent,
	"input":                fieldInput,
	"tool_use_id":          fieldToolUseID,
	"is_error":             fieldIsError,
	"thinking":             fieldThinking,
	"signature":            fieldSignature,
	"citations":            fieldCitations,
	"caller":               fieldCaller,
	"call_id":              fieldCallID,
	"output":               fieldOutput,
	"phase":                fieldPhase,
	"logprobs":             fieldLogprobs,
	"summary":              fieldSummary,
	"encrypted_content":    fieldEncryptedContent,
	"metadata":             fieldMetadata,
	"state":                fieldState,
	"toolCallId":           fieldUICallID,
	"toolName":             fieldToolName,
	"errorText":            fieldErrorText,
	"providerMetadata":     fieldProviderMetadata,
	"callProviderMetadata": fieldCallProviderMetadata,
	"fastpaca_step":        fieldStep,
	"fastpaca_offset":      fieldOffset,
	"answer_key":           fieldAnswerKey,
	"functionCall":         fieldGeminiCall,
	"functionResponse":     fieldGeminiResult,
	"args":                 fieldArgs,
	"response":             fieldResponse,
	"thought":              fieldThought,
	"thoughtSignature":     fieldThoughtSignature,
	"toolUse":              fieldBedrockCall,
	"toolResult":           fieldBedrockResult,
	"toolUseId":            fieldBedrockID,
	"reasoningContent":     fieldBedrockReasoning,
	"reasoningText":        fieldReasoningText,
	"json":                 fieldJSON,
}

// plainObject is a message or a part that has only known fields, each of them once.
type plainObject struct {
	json   []byte
	has    fieldSet
	nulls  fieldSet
	values [knownFields]struct{ from, to uint32 }
	sent   Span // the fields of a message that are sent
}

// add adds the field that a walk stands at, and reports whether the object is still plain.
func (o *plainObject) add(walk *jsonscan.Members) bool {
	key := walk.Key()
	field := fieldsByKey[string(key[1:len(key)-1])]
	if field == 0 || o.has&field != 0 {
		return false
	}
	o.has |= field
	if walk.Kind() == 'n' {
		o.nulls |= field
	}
	at, value := valueOf(walk), &o.values[bits.TrailingZeros64(uint64(field))]
	value.from, value.to = uint32(at.From), uint32(at.To)
	return true
}

// read fills the zero object from any JSON value, and reports whether that is a plain object.
func (o *plainObject) read(json []byte) bool {
	o.json = json
	for walk := jsonscan.ValidObject(json, 0); walk.Next(); {
		if !o.add(&walk) {
			return false
		}
	}
	return o.has != 0
}

// readMessage is read for a stored message, without the fields that takeFields removes for a format.
// The others must stand side by side.
func (o *plainObject) readMessage(json []byte, to Shape) bool {
	o.json = json
	counted, ended := false, false
	walk := jsonscan.ValidObject(json, 0)
	for walk.Next() {
		removed := false
		switch string(walk.Key()) {
		case `"token_count"`:
			removed, counted = true, true
		case `"metadata"`:
			removed = counted || to != AISDK
		case `"id"`:
			removed = to != Responses && to != AISDK && walk.Kind() == '"'
		case `"role"`, `"content"`: // the usual ones need no search
		default:
			removed = isMember(walk.Key(), ServerFields...)
		}
		if removed {
			ended = o.has != 0
			continue
		}
		if o.has == 0 {
			o.sent.From = walk.KeyStart()
		}
		if ended || !o.add(&walk) {
			return false
		}
		o.sent.To = valueOf(&walk).To
	}
	_, err := walk.End()
	return err == nil
}

// get returns the value of a field, which is empty if the object lacks it.
func (o *plainObject) get(field fieldSet) []byte {
	at := o.values[bits.TrailingZeros64(uint64(field))]
	return o.json[at.from:at.to]
}

// is reports whether a field has exactly this JSON.
func (o *plainObject) is(field fieldSet, json string) bool { return string(o.get(field)) == json }

// begins reports whether the JSON of a field begins with a prefix.
func (o *plainObject) begins(field fieldSet, prefix string) bool {
	value := o.get(field)
	return len(value) >= len(prefix) && string(value[:len(prefix)]) == prefix
}

// lacks reports whether all these fields are missing or null.
func (o *plainObject) lacks(fields fieldSet) bool { return o.has&^o.nulls&fields == 0 }

// hasOnly reports whether the object has no other fields than these.
func (o *plainObject) hasOnly(fields fieldSet) bool { return o.has&^fields == 0 }

// isReply reports whether the message looks like the model's.
func (o *plainObject) isReply() bool {
	return o.is(fieldRole, `"assistant"`) || o.is(fieldRole, `"model"`) ||
		o.is(fieldType, `"function_call"`) || o.is(fieldType, `"reasoning"`)
}

// allOf reports whether a field is a list of at least one plain object, and ok is true of each.
func (o *plainObject) allOf(field fieldSet, ok func(element plainObject) bool) bool {
	found := false
	for list := jsonscan.ValidArray(o.get(field), 0); list.Next(); found = true {
		var element plainObject
		if !element.read(list.Value()) || !ok(element) {
			return false
		}
	}
	return found
}

func isFilledString(v []byte) bool { return len(v) > len(`""`) && v[0] == '"' }
