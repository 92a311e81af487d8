package gateway

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var overflowCases = map[string]*overflow{
	`{"error":{"message":"This model's maximum context length is 8192 tokens. However, your messages resulted in 9001 tokens.","code":"context_length_exceeded"}}`:                             {8192, 9001, false},
	`{"error":{"message":"This model's maximum context length is 8192 tokens. However, you requested 8500 tokens (7500 in the messages, 1000 in the completion)."}}`:                           {8192, 7500, true},
	`{"error":{"message":"Input tokens exceed the configured limit of 272000 tokens. Your messages resulted in 300000 tokens."}}`:                                                              {272000, 300000, false},
	`{"type":"response.failed","response":{"instructions":"context length is 5","error":{"code":"context_length_exceeded","message":"Too long."}}}`:                                            {},
	`{"type":"error","error":{"message":"prompt is too long: 208310 tokens \u003e 200000 maximum"}}`:                                                                                           {200000, 208310, false},
	`{"error":{"message":"input length and ` + "`max_tokens`" + ` exceed context limit: 190000 + 32000 > 200000, decrease input length"}}`:                                                     {200000, 190000, true},
	`{"error":{"message":"'max_tokens' is too large: 900. This model's maximum context length is 4096 tokens and your request has 3500 input tokens (900 > 4096 - 3500)."}}`:                   {4096, 3500, true},
	`{"error":{"message":"The decoder prompt (length 5000) is longer than the maximum model length of 4096."}}`:                                                                                {4096, 5000, false},
	`{"error":{"message":"the request exceeds the available context size, try increasing it","type":"exceed_context_size_error","n_prompt_tokens":4200,"n_ctx":4096}}`:                         {4096, 4200, false},
	`{"error":{"message":"This endpoint's maximum context length is 32768 tokens. However, you requested about 40000 tokens (35000 of text input, 1000 of tool input, 4000 in the output)."}}`: {32768, 36000, true},
	`{"error":{"message":"Provider returned error","metadata":{"raw":"{\"error\":{\"type\":\"exceed_context_size_error\",\"n_ctx\":2048}}"}}}`:                                                 {limit: 2048},
	`{"type":"response.failed","response":{"instructions":"prompt is too long","error":{"code":"server_error"}}}`:                                                                              nil,
	`{"error":{"message":"max_tokens: 999999 > 64000, which is the maximum allowed number of output tokens"}}`:                                                                                 nil,
	`{"error":{"message":"maximum context length is 8192 tokens; you requested 0 output tokens, and the prompt has at least 8193 input tokens"}}`:                                              {8192, 0, true},
	"{\"error\":\"`inputs` tokens + `max_new_tokens` must be \\u003c= 2048. Given: 1244 `inputs` tokens and 1000 `max_new_tokens`\"}":                                                          {2048, 1244, false},
	"{\"error\":\"Input validation error: `max_new_tokens` must be <= 192. Given: 200\"}":                                                                                                      nil,
	`{"error":"The number of tokens to keep is greater than the context length (n_keep: 9000>= n_ctx: 8192)."}`:                                                                                {limit: 8192},
	`{"error":{"message":"Invalid value for 'temperature'."}}`:                                                                                                                                 nil,
}

func TestReadOverflow(t *testing.T) {
	for body, want := range overflowCases {
		assert.Equal(t, want, readOverflow(400, []byte(body)), body)
		assert.Nil(t, readOverflow(429, []byte(body)))
	}
}

func TestOnlyARequestAboveTheRateLimitIsAnOverflow(t *testing.T) {
	for text, want := range map[string]*overflow{
		"Request too large for gpt-5 on tokens per min (TPM): Limit 30000, Requested 31538.":             {limit: 30000, countsReply: true},
		"Request too large for model on tokens per minute (TPM): Limit 6000, Requested 6001":             {limit: 6000, countsReply: true},
		"Rate limit reached for gpt-5 on tokens per min (TPM): Limit 30000, Used 29000, Requested 2000.": nil,
		"Rate limit reached on tokens per min (TPM): Limit 30000, Requested 2000.":                       nil,
		"Request too large on input-images per min: Limit 5, Requested 6.":                               nil,
	} {
		assert.Equal(t, want, readOverflow(429, []byte(text)), text)
	}
}

func FuzzOverflow(f *testing.F) {
	for body := range overflowCases {
		f.Add([]byte(body), uint16(5000), uint16(100))
	}
	f.Fuzz(func(t *testing.T, body []byte, estimate, maxReply uint16) {
		if o := readOverflow(400, body); o != nil {
			var c capacity
			c.rejected(*o, uint64(estimate)+1, uint64(maxReply), []float64{repeatedCut, blindCut}[maxReply%2])
			limit, accepts := c.room(uint64(maxReply))
			require.Positive(t, limit)
			require.LessOrEqual(t, limit, accepts)
		}
	})
}

func TestCapacity(t *testing.T) {
	var c capacity
	c.succeeded(20_000, 21_000)
	c.rejected(overflow{}, 22_000, 0, blindCut)
	require.EqualValues(t, 21_000, c.limit, "a guess is not below what has worked")

	c.rejected(overflow{limit: 32_000, input: 40_000}, 20_000, 2000, blindCut)
	limit, accepts := c.room(2000)
	require.InDelta(t, 14_500, limit, 500, "the provider counts twice as much, and the reply needs room")
	require.Equal(t, limit, accepts, "also after a client's own history")

	c.succeeded(14_000, 28_100)
	again, _ := c.room(2000)
	require.Equal(t, limit, again, "a small change does not move the cut")

	c.succeeded(30_000, 60_000)
	limit, _ = c.room(2000)
	require.Zero(t, limit, "the model has grown")
}

func TestLongRepliesGetMoreRoom(t *testing.T) {
	for longest, want := range map[uint64]uint64{0: 512, 340: 512, 512: 1024, 700: 1024, 1 << 63: 2048} {
		limit, _ := capacity{listed: 4096, longestReply: longest}.room(0)
		require.Equal(t, want, 4096-limit, longest)
	}
}

func TestOnlyLargeRequestsLowerTheScale(t *testing.T) {
	var c capacity
	c.rejected(overflow{limit: 3000, input: 3100}, 2500, 200, blindCut)
	learned, _ := c.room(200)

	c.succeeded(900, 900)
	limit, _ := c.room(200)
	require.Equal(t, learned, limit, "the next large request would be rejected again")

	c.succeeded(2000, 2000)
	limit, _ = c.room(200)
	require.Greater(t, limit, learned)
}

func TestExpiredGuessIsLearnedAgainAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var known models
		var c capacity
		c.succeeded(15_000, 15_000)
		c.rejected(overflow{}, 17_000, 0, blindCut)
		known.put(modelKey{}, c)
		require.EqualValues(t, 15_000, known.get(modelKey{}, 0).limit)
		time.Sleep(guessLife + time.Second)
		c = known.get(modelKey{}, 0)
		require.Zero(t, c.limit)
		c.rejected(overflow{}, 20_000, 0, repeatedCut)
		require.EqualValues(t, 15_000, c.limit)
	})
}
