package conformance

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// chatClient is a program that writes the chats of TestNothingErasedReturns.
type chatClient struct {
	name string
	// play plays the plots in one new process, or as if it were one.
	play func(t *testing.T, plots []*plot)
	// hasTools says that it runs the model's calls, and savesAll that it stores its whole copy of a chat in each turn.
	hasTools, savesAll bool
	// isDriver says that it starts Node.js or Python.
	isDriver bool
}

// storeDrivers play the adapters that have no hook, and so no tools.
var storeDrivers = []plotDriver{
	{name: "message history", program: "differential/history.js"},
	{name: "Claude Agent SDK", program: "differential/claude.js"},
	{name: "saveChat", program: "differential/save.js"},
}

func chatClients(dir, storeURL, modelURL string) (clients []chatClient) {
	ofDriver := func(d plotDriver, hasTools bool) chatClient {
		play := func(t *testing.T, plots []*plot) {
			file := filepath.Join(t.TempDir(), "plots.json")
			require.NoError(t, os.WriteFile(file, encode(plots), 0o644))
			runApplication(t, dir, d.python, storeURL, modelURL, d.program, file)
		}
		return chatClient{name: d.name, play: play, hasTools: hasTools, savesAll: d.name == "saveChat", isDriver: true}
	}
	for _, d := range plotDrivers {
		clients = append(clients, ofDriver(d, true))
	}
	for _, d := range storeDrivers {
		clients = append(clients, ofDriver(d, false))
	}
	for _, mode := range []string{"auto", "record", "full"} {
		for _, path := range []string{"chat/completions", "responses", "messages"} {
			clients = append(clients, chatClient{name: "gateway " + mode + " " + path, play: resending(gatewayTurn(storeURL, mode, path))})
		}
	}
	return append(clients, chatClient{name: "stale tab", play: resending(upsertTurn(storeURL)), savesAll: true})
}

// resentTurn sends the texts of a chat, which end with a question, and returns the model's response.
type resentTurn func(p *plot, texts []string) ([]byte, error)

// resending returns the play of a client that keeps each chat, and never learns of a removal.
func resending(turn resentTurn) func(t *testing.T, plots []*plot) {
	return func(t *testing.T, plots []*plot) {
		for _, p := range plots {
			texts := p.Shown
			for _, each := range p.Turns {
				if each.Awaits != "" {
					_, err := send("GET", each.Awaits, "")
					require.NoError(t, err)
				}
				response, err := turn(p, append(texts, each.Question))
				if err != nil {
					require.True(t, p.MayFail, "%s: %v", p.Chat, err)
					continue
				}
				texts = append(texts, each.Question, replyText.FindString(string(response)))
			}
		}
	}
}

func messagesOf(texts []string) (messages []object) {
	for n, text := range texts {
		messages = append(messages, object{"role": []string{"user", "assistant"}[n%2], "content": text})
	}
	return messages
}

// gatewayTurn names the chat as the model, by which the provider finds its script.
func gatewayTurn(storeURL, mode, path string) resentTurn {
	return func(p *plot, texts []string) ([]byte, error) {
		body := object{"model": p.Chat, "max_tokens": 100, "messages": messagesOf(texts)}
		if path == "responses" {
			body = object{"model": p.Chat, "input": messagesOf(texts)}
		}
		request, err := http.NewRequest("POST", storeURL+"/v1/"+path, bytes.NewReader(encode(body)))
		if err != nil {
			return nil, err
		}
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("X-Fastpaca-Context", p.Chat)
		request.Header.Set("X-Fastpaca-History", mode)
		request.Header.Set("X-Fastpaca-Settings", `{"owner":{"user":"u7"}}`)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if response.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%s: %s", response.Status, text)
		}
		return text, err
	}
}

// upsertTurn is that of a back end which calls getOrCreate in each request, and saves all that the page has sent.
func upsertTurn(storeURL string) resentTurn {
	return func(p *plot, texts []string) ([]byte, error) {
		chat := storeURL + "/v1/contexts/" + p.Chat
		save := func(texts []string) error {
			messages := messagesOf(texts)
			for n, m := range messages {
				m["id"] = fmt.Sprint("m", n)
			}
			_, err := send("POST", chat+"/messages/upsert", string(encode(object{"messages": messages})))
			return err
		}
		_, err := send("POST", chat+"/create", `{"metadata":{"user":"u7"}}`)
		if err != nil && !strings.Contains(err.Error(), "context_exists") {
			return nil, err
		}
		if err := save(texts); err != nil {
			return nil, err
		}
		window, err := send("GET", chat+"/context?format=openai", "")
		if err != nil {
			return nil, err
		}
		response, err := send("POST", p.ModelURL+"/chat/completions", string(window))
		if err != nil {
			return nil, err
		}
		return response, save(append(texts, replyText.FindString(string(response))))
	}
}
