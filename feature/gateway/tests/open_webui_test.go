package tests_test

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// These tests imitate Open WebUI. It fills the headers of a connection from templates, in which a missing
// value is empty. Each of its tasks, such as a title, is one user message with the id of the chat.

// openWebUI is a chat of one user, connected by the manual's recipe.
type openWebUI struct {
	*wordChat
	recipe       map[string]string
	user, chatID string
}

func newOpenWebUI(g *rig, user, chatID string) *openWebUI {
	page, err := os.ReadFile("../../../docs/gateway-recipes.md")
	require.NoError(g.T, err)
	block := regexp.MustCompile("(?s)\n## Open WebUI\n.*?```json\n(.*?)```").FindSubmatch(page)
	require.NotNil(g.T, block)
	o := &openWebUI{wordChat: &wordChat{rig: g, path: chat, padding: strings.Repeat(" word", 60)}, user: user, chatID: chatID}
	require.NoError(g.T, json.Unmarshal(block[1], &o.recipe))
	return o
}

// request plays a turn for a task, or for the chat itself if that is empty.
func (o *openWebUI) request(task, turn string) (read string) {
	fill := strings.NewReplacer("{{USER_ID}}", o.user, "{{CHAT_ID}}", o.chatID, "{{TASK}}", task)
	o.headers = nil
	for name, template := range o.recipe {
		value := fill.Replace(template)
		switch name {
		case "X-Fastpaca-Context":
			o.id = value
		case "X-Fastpaca-History":
			o.mode = value
		default:
			o.headers = append(o.headers, name, value)
		}
	}
	return o.play(turn)
}

// task requires that the model reads nothing but the task.
func (o *openWebUI) task(name string, n int) {
	question := fmt.Sprint("Q", name, n)
	require.Equal(o.T, question, o.request(name, fmt.Sprint(question, " > A", name, n)))
}

func TestOpenWebUIRecipeKeepsTheChat(t *testing.T) {
	settings := map[string]string{"FASTPACA_DEFAULT_TOKEN_BUDGET": "3000", "FASTPACA_DEFAULT_POLICY": "summarize"}
	for name, value := range withSummarizer {
		settings[name] = value
	}
	withGateway(t, settings, func(t *testing.T, g *rig) {
		const turns = 30
		o := newOpenWebUI(g, "u7", "chat")
		var history []string
		summarized := 0
		for n := range turns {
			history = append(history, fmt.Sprint("Q", n))
			read := o.request("", fmt.Sprint(strings.Join(history, " "), " > A", n))
			history = append(history, fmt.Sprint("A", n))
			if strings.Contains(read, "SUMMARY") {
				summarized++
			} else {
				require.Equal(t, strings.Join(history[:len(history)-1], " "), read, "without a summary, nothing is left out")
			}
			if n == 0 {
				o.task("title_generation", n)
				o.task("tags_generation", n)
			}
			o.task("follow_up_generation", n)
			time.Sleep(2 * time.Second)
		}
		t.Logf("%d turns have read a summary", summarized)
		require.GreaterOrEqual(t, summarized, 10)
		require.Equal(t, strings.Join(history, " "), wordsIn(strings.Join(g.History("u7:chat"), " ")))
		require.Len(t, g.Log("u7:chat"), 2*turns)
		require.Contains(t, g.Listed("metadata[user]=u7"), "u7:chat")
		require.NotContains(t, g.server.Log(), `"level":"warn"`)
	})
}

// Autocompletion in a new chat, and calls to Open WebUI's own API, have no id of a chat.
func TestOpenWebUIRecipeOutsideAChat(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for n, user := range []string{"u7", "u8", "u7"} {
			o := newOpenWebUI(g, user, "")
			o.task("autocomplete_generation", n)
			o.task("", n)
		}
	})
}
