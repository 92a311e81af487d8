package body

import (
	"cmp"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
)

// ParseUsage parses the body of POST usage. used is what a window said, and input what the provider
// counted for it.
func (p *Parser) ParseUsage(body []byte) (used, input uint64, _ error) {
	p.begin(body)
	usage := body // a provider's fields may also stand beside used_tokens
	seen, err := p.members(InvalidUsage, func(name member, m *jsonscan.Members) *Error {
		switch name {
		case memberUsedTokens:
			return p.integer(m, name, InvalidUsage, 0, state.UsageMax, &used)
		case memberInputTokens:
			return p.integer(m, name, InvalidUsage, 0, state.UsageMax, &input)
		case memberUsage:
			usage = m.Value()
		}
		return nil
	})
	if err != nil {
		return 0, 0, p.preferSyntax(err)
	}
	if !seen.has(memberInputTokens) || !seen.has(memberUsage) {
		input = inputTokens(usage[jsonscan.SkipSpace(usage, 0):])
	}
	if !seen.has(memberUsedTokens) || input == 0 || input > state.UsageMax {
		return 0, 0, refuse(InvalidUsage, `the body must have the fields "used_tokens" (from the window response)`+
			` and either "input_tokens" (the provider's count for that window, at least 1) or the provider's "usage" object`)
	}
	return used, input, nil
}

// usageFields are the sums that give the size of a request in each provider's usage object, by
// priority: gateways that send "prompt_tokens" include the cached tokens in it, and still list
// them.
var usageFields = [...][]string{
	{"prompt_tokens"}, {"promptTokens"}, // Chat Completions
	{"promptTokenCount"}, {"prompt_token_count"}, // Gemini
	{"prompt_eval_count"}, // Ollama
	// Anthropic and Bedrock count cached tokens apart. Responses, LangChain and the ai-sdk have
	// only the first field, which includes them.
	{"input_tokens", "cache_read_input_tokens", "cache_creation_input_tokens"},
	{"inputTokens", "cacheReadInputTokens", "cacheWriteInputTokens"},
}

// inputTokens returns the size of the request that a provider's usage object describes, 0 if it
// does not tell.
func inputTokens(usage []byte) (sum uint64) {
	all := message.Span{To: len(usage)}
	// Anthropic adds up the requests of a turn with its own tools. The first one was the
	// window.
	if list := message.Lookup(usage, all, "iterations"); !list.None() && usage[list.From] == '[' {
		if first := jsonscan.Array(usage, list.From); first.Next() {
			all = message.Span{From: first.Start(), To: first.Start() + len(first.Value())}
		}
	}
	for _, names := range usageFields {
		for _, name := range names {
			value := message.Lookup(usage, all, name)
			// The ai-sdk's providers and middleware nest the number.
			if value = cmp.Or(message.Lookup(usage, value, "total"), value); !value.None() {
				if n, ok := ParseInteger(value.Of(usage), state.UsageMax); ok {
					sum += n
				}
			}
		}
		if sum > 0 && !message.Lookup(usage, all, names[0]).None() {
			return sum
		}
		sum = 0
	}
	return 0
}
