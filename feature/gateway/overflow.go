package gateway

import (
	"bytes"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/ladder"
)

// overflow is a provider's report that a request exceeds the context of its model. Numbers that it
// does not state are 0.
type overflow struct {
	limit uint64 // of the model
	input uint64 // of the request, without the reply
	// countsReply says that the provider adds max_tokens to the input.
	countsReply bool
}

// Providers have no common code for an overflow, and proxies wrap their errors in further JSON. So
// these expressions search the whole body, in lower case.
var (
	overflowPattern = regexp.MustCompile(`context_length_exceeded|exceed_context_size|maximum context length|prompt is too long|` +
		`(exceeds?|exceeded|longer than|greater than) (the )?(model's )?(available |maximum |max )?(context|model length)|` +
		`exceed context limit|context (length|window|size|limit) (is only|exceeded|has been exceeded)|input is too long|` +
		`exceeds the maximum number of tokens|exceed the configured limit|` +
		`context length of only|truncate prompt with n_keep|` + // LM Studio
		`inputs. must have less than|inputs. tokens \+ .max_new_tokens. must be`) // Text Generation Inference
	limitPatterns = []*regexp.Regexp{
		regexp.MustCompile(`n_ctx(?:\\?":|:| \() ?(\d+)`), // llama.cpp, LM Studio
		// OpenAI, vLLM, OpenRouter, SGLang
		regexp.MustCompile(`(?:context|model) (?:length|size|window)(?: is| is only| of| of only)? \(?(\d+)`),
		regexp.MustCompile(`> (\d+)`), // Anthropic
		regexp.MustCompile(`(\d+) maximum context length`),
		regexp.MustCompile(`(?:configured limit of|tokens allowed) \(?(\d+)`),
		regexp.MustCompile(`must (?:have less than|be <=) (\d+)`),
	}
	inputPatterns = []*regexp.Regexp{
		regexp.MustCompile(`n_prompt_tokens\\?": ?(\d+)`),
		regexp.MustCompile(`(\d+) in (?:the|your) (?:messages|prompt)`),
		regexp.MustCompile(`(\d+) input tokens`),
		regexp.MustCompile(`given: (\d+)`),
		regexp.MustCompile(`(?:resulted in|too long:|context limit:|prompt \(length|input token count \(|input \(|request \() ?(\d+)`),
	}
	// vLLM stops counting one token past the limit.
	lowerBoundPattern    = regexp.MustCompile(`at least \d+ input tokens`)
	ratePattern          = regexp.MustCompile(`tokens per [^:]*: limit (\d+), requested`)
	rateRequestedPattern = regexp.MustCompile(`, requested (\d+)`)
	// OpenRouter states the sum, and the part of it that is the reply.
	requestedPattern = regexp.MustCompile(`you requested (?:about )?(\d+) tokens`)
	replyPattern     = regexp.MustCompile(`(\d+) in the (?:output|completion)|for the completion|max_(?:completion_)?tokens|output tokens`)
)

// readOverflow reads the body of an error response, or the data of an error event with the status
// 200. It returns nil for other errors.
func readOverflow(status int, body []byte) *overflow {
	// A failed response repeats the instructions, which may say anything.
	if failure := jsonscan.ParseFields(body).Object("response").Get("error"); failure != nil {
		body = failure
	}
	text := strings.ToLower(string(body[:min(len(body), ladder.MaxErrorText)]))
	text = strings.ReplaceAll(text, `\u003e`, ">")
	text = strings.ReplaceAll(text, `\u003c`, "<")
	// No wait helps a request that is larger than the account's rate limit by itself.
	if limit := findNumber(text, ratePattern); limit > 0 && findNumber(text, rateRequestedPattern) > limit {
		return &overflow{limit: limit, countsReply: true}
	}
	if status == http.StatusTooManyRequests || !overflowPattern.MatchString(text) {
		return nil
	}
	o := &overflow{limit: findNumber(text, limitPatterns...), input: findNumber(text, inputPatterns...)}
	o.countsReply = replyPattern.MatchString(text)
	if requested := findNumber(text, requestedPattern); requested > 0 {
		// The messages may be only a part of the input, beside the tools.
		reply := findNumber(text, replyPattern)
		if reply > 0 || o.input == 0 {
			o.input = requested - min(reply, requested)
		}
	}
	if lowerBoundPattern.MatchString(text) {
		o.input = 0
	}
	return o
}

// isCacheFull reports whether an overflow is that of the cache which the slots of llama-server
// share. All running requests then fail, whatever their size.
func (o *overflow) isCacheFull(body []byte) bool {
	return o.limit == 0 && bytes.Contains(body, []byte("Context size has been exceeded"))
}

// findNumber returns the group of the first pattern that matches, or 0.
func findNumber(text string, patterns ...*regexp.Regexp) uint64 {
	for _, pattern := range patterns {
		if match := pattern.FindStringSubmatch(text); match != nil {
			n, err := strconv.ParseUint(match[1], 10, 31)
			if err == nil {
				return n
			}
		}
	}
	return 0
}
