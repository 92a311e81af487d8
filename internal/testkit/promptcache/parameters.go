package promptcache

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
)

var retiredModel = regexp.MustCompile(`(^|/)(gpt-5(-mini|-nano)?(-2025-08-07)?$|claude-3)`)

// CheckModel returns the provider's rejection of a request body that names a retired model, or that
// has a parameter which its model does not accept. It accepts anything for an unknown model.
func CheckModel(body []byte) error {
	request, err := decode(body)
	if err != nil {
		return err
	}
	m := modelOf(request.text("model"))
	switch {
	case retiredModel.MatchString(m.name):
		return reject("The model `%s` has been retired.", m.name)
	case m.isGPTSince(5, 6):
		return checkGPT(request)
	case m.isClaude() && m.isSince(4, 7):
		if request.child("thinking").text("type") == "enabled" {
			return reject("thinking.type 'enabled' is not supported for this model. Use 'adaptive'.")
		}
		return checkSampling(request)
	}
	return nil
}

func checkGPT(request object) error {
	effort := cmp.Or(effortOf(request), "medium")
	switch {
	case request["max_tokens"] != nil:
		return reject("Unsupported parameter: 'max_tokens' is not supported with this model. Use 'max_completion_tokens' instead.")
	case request["input"] != nil && request["reasoning_effort"] != nil:
		return reject("Unsupported parameter: 'reasoning_effort'. In the Responses API, use 'reasoning.effort'.")
	case request["messages"] != nil && request["reasoning"] != nil:
		return reject("Unknown parameter: 'reasoning'.")
	case !slices.Contains([]string{"none", "low", "medium", "high", "xhigh", "max"}, effort):
		return reject("Unsupported value: the reasoning effort '%s' is not supported with this model.", effort)
	case effort == "none":
		return nil
	case request["messages"] != nil && len(request.parts("tools")) > 0:
		return reject("Function tools with reasoning_effort are not supported in /v1/chat/completions. Use /v1/responses or set reasoning_effort to 'none'.")
	}
	return checkSampling(request)
}

// checkSampling accepts the sampling parameters only with their defaults.
func checkSampling(request object) error {
	defaults := object{"temperature": 1.0, "top_p": 1.0, "top_k": nil, "logprobs": false, "top_logprobs": 0.0}
	for name, value := range defaults {
		if request[name] != nil && request[name] != value {
			return reject("Unsupported parameter: '%s' is not supported with this model.", name)
		}
	}
	return nil
}

func effortOf(request object) string {
	return cmp.Or(request.text("reasoning_effort"), request.child("reasoning").text("effort"))
}

// rejection is the message of a provider's 400, which is a sentence, unlike a Go error.
type rejection string

func (r rejection) Error() string { return string(r) }

func reject(format string, args ...any) error { return rejection(fmt.Sprintf(format, args...)) }
