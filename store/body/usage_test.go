package body

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProviderUsage(t *testing.T) {
	var p Parser
	for _, usage := range []string{
		`{"prompt_tokens":420,"completion_tokens":9,"prompt_tokens_details":{"cached_tokens":400}}`,
		`{"prompt_tokens":420,"cache_read_input_tokens":400}`,
		`{"input_tokens":420,"input_tokens_details":{"cached_tokens":400},"output_tokens":9}`,
		`{"input_tokens":0,"cache_read_input_tokens":400,"cache_creation_input_tokens":20,"iterations":null}`,
		`{"input_tokens":420,"cache_read_input_tokens":null}`,
		`{"input_tokens":900,"iterations":[{"input_tokens":20,"cache_read_input_tokens":400},{"input_tokens":880}]}`,
		`{"promptTokenCount":420,"cachedContentTokenCount":400}`,
		`{"prompt_token_count":420}`,
		`{"inputTokens":10,"cacheReadInputTokens":400,"cacheWriteInputTokens":10}`,
		`{"inputTokens":420,"cachedInputTokens":400}`,
		`{"inputTokens":{"total":420,"noCache":20,"cacheRead":400},"outputTokens":{"total":9}}`,
	} {
		for _, body := range []string{`{"used_tokens":7,"usage":` + usage + `}`, ` {"used_tokens":7,` + usage[1:]} {
			used, input, err := p.ParseUsage([]byte(body))
			require.Nil(t, err, body)
			require.Equal(t, [2]uint64{7, 420}, [2]uint64{used, input}, body)
		}
	}
	for _, usage := range []string{`{}`, `null`, `7`, `[]`, `{"output_tokens":9}`, `{"prompt_tokens":-1}`, `{"prompt_tokens":"4"}`, `{"iterations":[7]}`, `{`} {
		_, _, err := p.ParseUsage([]byte(`{"used_tokens":7,"usage":` + usage + `}`))
		require.NotNil(t, err, usage)
	}
}
