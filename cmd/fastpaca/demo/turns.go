package demo

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/fastpaca/context-store/client"
)

const modelName = "demo-model"

// turnsJSON is a made-up conversation in which the model forgets an allergy, because the budget has
// cut the message that names it.
//
//go:embed turns.json
var turnsJSON []byte

// script is a conversation that is held through the gateway.
type script struct {
	ID      string
	Context json.RawMessage
	Turns   []struct {
		Question, Reply string
		// Summary is stored after the turn.
		Summary json.RawMessage
	}
}

func readScript() (*script, error) {
	s := &script{}
	return s, json.Unmarshal(turnsJSON, s)
}

// play holds the conversation.
func (s *script) play(ctx context.Context, store *client.Client) error {
	path := "/v1/contexts/" + s.ID
	requests := []client.Request{{Method: "PUT", Path: path, Body: s.Context}}
	header := http.Header{"X-Fastpaca-Context": {s.ID}}
	for _, t := range s.Turns {
		body := map[string]any{"model": modelName, "messages": []map[string]string{{"role": "user", "content": t.Question}}}
		requests = append(requests, client.Request{Method: "POST", Path: "/v1/chat/completions", Header: header, Body: body})
		if t.Summary != nil {
			requests = append(requests, client.Request{Method: "POST", Path: path + "/summaries", Body: t.Summary})
		}
	}
	for _, r := range requests {
		if err := store.Do(ctx, r, nil); err != nil {
			return fmt.Errorf("holding the conversation %s: %w", s.ID, err)
		}
	}
	return nil
}
