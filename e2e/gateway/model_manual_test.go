package gateway

import (
	"fmt"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// TestHostedModelCommands runs TestModel with the settings that the manual gives for a hosted
// provider, against a mock with the rules of that model. That includes the summarizer's requests.
func TestHostedModelCommands(t *testing.T) {
	suite.Need(t, suite.SDK)
	page, err := os.ReadFile("../../docs/developing.md")
	require.NoError(t, err)
	exports := regexp.MustCompile(`(?m)^export (FASTPACA_TEST_MODEL.*)$`).FindStringSubmatch(string(page))
	require.NotNil(t, exports)
	commands := regexp.MustCompile(`(?m)^(FASTPACA_TEST_MODEL.*) make test-model$`).FindAllStringSubmatch(string(page), -1)
	require.Len(t, commands, 2)
	for _, command := range commands {
		env := map[string]string{}
		for assignment := range strings.FieldsSeq(exports[1] + " " + command[1]) {
			name, value, _ := strings.Cut(assignment, "=")
			env[name] = strings.Trim(value, "'")
		}
		t.Run(env["FASTPACA_TEST_MODEL_PROTOCOLS"], func(t *testing.T) {
			provider := testnode.NewProvider(t)
			model := provider.AddModel(env["FASTPACA_TEST_MODEL"], defaultMaxTokens, obey)
			mock := httptest.NewServer(provider)
			t.Cleanup(mock.Close)
			env["FASTPACA_TEST_MODEL_URL"] = mock.URL + "/v1"
			env["FASTPACA_TEST_MODEL_KEY"] = testnode.UpstreamKey

			holdDialogs(t, newModelServer(t, func(name string) string { return env[name] }))
			for _, x := range model.Take() {
				require.NoError(t, x.Err)
			}
		})
	}
}

// obey calls the tool when a dialog asks for that.
func obey(x *testnode.Exchange) testnode.Message {
	if !strings.HasPrefix(x.Messages[len(x.Messages)-1].Text, "Call lookup") {
		return testnode.Message{Role: "assistant", Text: "The orders are noted."}
	}
	call := testnode.ToolCall{ID: fmt.Sprint("call_", len(x.Messages)), Name: "lookup", Arguments: `{"sku":"A-19"}`}
	return testnode.Message{Role: "assistant", Calls: []testnode.ToolCall{call}}
}
