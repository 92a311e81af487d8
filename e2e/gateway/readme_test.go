package gateway

import (
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
)

// The plot of TestReadmeNeedsNoSetting.
const (
	readmeTurns = 300
	// readmeLimit is the model's context length. The conversation has several times as many tokens.
	readmeLimit = 128_000
	// toolEvery is the distance between the turns that call the tool.
	toolEvery = 5
	// From largeTurn on, the results have resultWords. Earlier ones are short, which saves time.
	largeTurn, resultWords = 170, 8000
	// In hugeTurn the tool's result exceeds the model's context, and in crashTurn it is never sent.
	hugeTurn, crashTurn = 230, 260
)

// shopAssistant is the model of that plot. It checks what each request has of the conversation.
type shopAssistant struct {
	t    *testing.T
	turn int
}

func (a *shopAssistant) reply(x *testnode.Exchange) testnode.Message {
	last := x.Messages[len(x.Messages)-1]
	asked := last.Role == "user"
	if asked {
		a.turn++
	}
	needed := []string{"question-0001", fmt.Sprintf("question-%04d", a.turn)}
	switch {
	case !asked:
		needed = append(needed, fmt.Sprintf("result-%04d", a.turn))
	case a.turn == crashTurn+1:
		needed = append(needed, `"crashes"`, "The tool may have run")
	case a.turn > 1:
		needed = append(needed, fmt.Sprintf("reply-%04d", a.turn-1))
	}
	read := testnode.ContentOf(x.Messages)
	for _, text := range needed {
		if !strings.Contains(read, text) {
			a.t.Errorf("in turn %d, the model lacks %s", a.turn, text)
		}
	}
	if !asked || a.turn%toolEvery != 0 {
		return testnode.Message{Role: "assistant", Text: fmt.Sprintf("reply-%04d", a.turn) + strings.Repeat(" saw", 20)}
	}
	arguments := doc{"words": resultWords}
	switch {
	case a.turn < largeTurn:
		arguments = doc{"words": 10}
	case a.turn == hugeTurn:
		arguments = doc{"words": readmeLimit + 1}
	case a.turn == crashTurn:
		arguments = doc{"crashes": true}
	}
	call := testnode.ToolCall{ID: fmt.Sprint("call_", a.turn), Name: "lookup", Arguments: testnode.JSON(arguments)}
	return testnode.Message{Role: "assistant", Calls: []testnode.ToolCall{call}}
}

// TestReadmeNeedsNoSetting runs each of README's examples for a long conversation with tools. The server
// knows only the provider, whose model rejects what OpenAI would.
func TestReadmeNeedsNoSetting(t *testing.T) {
	python := script.Python(t)
	for _, way := range []string{"gateway", "client"} {
		t.Run(way, func(t *testing.T) {
			provider := testnode.NewProvider(t)
			model := provider.AddModel("gpt-6.1-terra", readmeLimit, (&shopAssistant{t: t}).reply)
			mock := httptest.NewServer(provider)
			t.Cleanup(mock.Close)
			server := script.NewServer(t)
			require.NoError(t, server.Start(map[string]string{
				"FASTPACA_OPENAI_BASE_URL": mock.URL + "/v1", "FASTPACA_OPENAI_API_KEY": testnode.UpstreamKey,
			}))

			cmd := exec.Command(python, "-B", "readme.py", way, fmt.Sprint(readmeTurns))
			cmd.Env = append(os.Environ(), "README=../../README.md", "PYTHONPATH=../../sdk/python/src", "FASTPACA_ADDR="+server.URL,
				"OPENAI_BASE_URL="+mock.URL+"/v1", "OPENAI_API_KEY="+testnode.UpstreamKey)
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)

			exchanges := model.Take()
			largest, input, cached := 0, 0, 0
			for _, x := range exchanges {
				require.NoError(t, x.Err)
				largest = max(largest, x.Tokens)
				input += x.Bill.Input
				cached += x.Bill.Read
			}
			const results = readmeTurns/toolEvery - 1
			require.Len(t, exchanges, readmeTurns+results)
			require.InDelta(t, 100_000, largest, 10_000, "the window uses the default budget")
			require.Greater(t, cached, input*8/10, "the start of the window stays cached")

			store := testnode.Rig{T: t, URL: server.URL}
			log := store.Log("chat-1")
			require.Len(t, log, 2*len(exchanges))
			require.True(t, strings.Contains(testnode.JSON(log), strings.Repeat(" saw", readmeLimit+1)), "the huge result is stored whole")
		})
	}
}
