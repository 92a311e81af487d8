package tests_test

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// In a case, each word is a message, and its first letter says which kind:
//
//	a1   a reply           c1   a tool call, and c1' the same with other arguments
//	p1   a system message  r1   the result of c1
//	_    an empty reply    g1   an item of reasoning, in Responses
//	f1   a photo           k1   a paragraph of its own
//	any other word is the user's
//
// "+" joins the parts of one message: q1+f1 has a photo, a1+c1 is a text before a call, d1+q1 is a question
// with retrieved text, and a1 is a beginning of a1+more. The part "long" has many tokens. A window may
// join neighbors of one role, or insert a message without a word, "_", so that roles alternate. q1&q2 is one
// message with two blocks, and q1@ann a question with the field "name".

type doc = testnode.Doc

const longWords = 60

func roleOf(word string) string {
	switch word[0] {
	case 'a', 'c', 'g', '_':
		return "assistant"
	case 'p':
		return "system"
	}
	return "user"
}

func marked(part string) string { return "[" + part + "]" }

// split returns the text of a word, and its photo or call, if any.
func split(word string) (text, photo, call string) {
	var texts []string
	for part := range strings.SplitSeq(word, "+") {
		switch part[0] {
		case 'f':
			photo = part
		case 'c':
			call = part
		case '_':
		case 'k':
			texts = append(texts, "\n\n"+marked(part)+"\n\n")
		case 'l': // long
			texts = append(texts, marked(part)+testnode.Words(longWords))
		default:
			texts = append(texts, marked(part))
		}
	}
	return strings.Join(texts, " "), photo, call
}

// plainOf returns a message without a photo.
func plainOf(word string) testnode.Message {
	text, _, call := split(word)
	m := testnode.Message{Role: roleOf(word), Text: text}
	if call != "" {
		id := "call_" + strings.TrimRight(call[1:], "'")
		m.Calls = []testnode.ToolCall{{ID: id, Name: "lookup", Arguments: testnode.JSON(doc{"sku": marked(call)})}}
	}
	return m
}

// encode returns the messages or items of some words in a protocol. Photos are those of Chat Completions.
func encode(path string, words []string) (list []any) {
	for _, word := range words {
		word, name, hasName := strings.Cut(word, "@")
		text, photo, call := split(word)
		switch {
		case hasName:
			list = append(list, doc{"role": roleOf(word), "content": text, "name": name})
		case word[0] == 'r':
			list = append(list, testnode.ToolResult(path, "call_"+strings.Split(word, "+")[0][1:], text))
		case word[0] == 'g':
			list = append(list, doc{"type": "reasoning", "summary": []any{}, "encrypted_content": text})
		case photo != "":
			parts := []doc{{"type": "image_url", "image_url": doc{"url": "https://files.example/" + marked(photo)}}}
			if text != "" {
				parts = append([]doc{{"type": "text", "text": text}}, parts...)
			}
			list = append(list, doc{"role": "user", "content": parts})
		case strings.Contains(word, "&"):
			var blocks []doc
			for part := range strings.SplitSeq(word, "&") {
				blocks = append(blocks, doc{"type": "text", "text": marked(part)})
			}
			list = append(list, doc{"role": "user", "content": blocks})
		case call != "":
			list = append(list, encodeCall(path, word)...)
		default:
			list = append(list, doc{"role": roleOf(word), "content": text})
		}
	}
	return list
}

func encodeCall(path, word string) []any {
	messages := []testnode.Message{plainOf(word)}
	switch path {
	case testnode.Responses:
		return testnode.ResponsesAPI.Encode(messages, nil)["input"].([]any)
	case testnode.Messages:
		return []any{testnode.AnthropicAPI.Encode(messages, nil)["messages"].([]doc)[0]}
	}
	return []any{testnode.ChatAPI.Encode(messages, nil)["messages"].([]doc)[0]}
}

var markedPart = regexp.MustCompile(`\[([a-z][\w']*)\]`)

// wordOf is the inverse of encode for one message.
func wordOf(message any) string {
	var parts []string
	for _, match := range markedPart.FindAllStringSubmatch(testnode.JSON(message), -1) {
		parts = append(parts, match[1])
	}
	if parts == nil {
		return "_"
	}
	if m, _ := message.(doc); m["role"] == "user" && m["name"] != nil {
		return fmt.Sprint(strings.Join(parts, "+"), "@", m["name"])
	}
	return strings.Join(parts, "+")
}

func wordsOf(messages []any) string {
	var words []string
	for _, m := range messages {
		words = append(words, wordOf(m))
	}
	return strings.Join(words, " ")
}
