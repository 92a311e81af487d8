package gateway

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/upstream"
	"github.com/fastpaca/context-store/store/turn"
)

const (
	// limitLife is how long a limit is remembered. A server may come back with a larger context.
	limitLife = time.Hour
	// guessLife takes its place for a limit that the provider has not stated.
	guessLife = 5 * time.Minute
	// lookUpWait bounds the call to the models route.
	lookUpWait = 5 * time.Second
)

// modelKey identifies a model in one conversation. Anthropic's limits depend on the betas of a
// request.
type modelKey struct {
	to          *upstream.Client
	name, betas string
	context     string
}

// models remembers the capacity of each model. A forgotten one costs one more rejected call.
type models struct{ known turn.Memory[capacity] }

func (m *models) get(key modelKey) capacity {
	model, life := m.known.Get(turn.Key(key)), limitLife
	if model.guessed || model.altered > 0 {
		life = guessLife
	}
	if time.Since(model.since) > life || model.limit+model.altered == 0 {
		// The next guess starts from what has worked, instead of far below it.
		return capacity{accepted: model.accepted, suspected: model.suspected}
	}
	return model
}

func (m *models) put(key modelKey, c capacity) {
	c.since = cmp.Or(c.since, time.Now())
	m.known.Put(turn.Key(key), c)
}

// lookUpLimit returns the limit that the provider's list of models states, or 0.
func lookUpLimit(ctx context.Context, key modelKey) uint64 {
	ctx, cancel := context.WithTimeout(ctx, lookUpWait)
	defer cancel()
	request := upstream.Request{Method: http.MethodGet, Path: "/v1/models"}
	if key.to.Protocol() == upstream.Anthropic {
		request.Query = "limit=1000"
	}
	response, err := key.to.Do(ctx, request)
	if err != nil {
		return 0
	}
	body, _ := upstream.ReadBody(response) // a broken list names no model
	list := jsonscan.List(jsonscan.ParseFields(body).Get("data"))
	for _, text := range list {
		// A server with one model accepts any name.
		if model := jsonscan.ParseFields(text); model.Text("id") == key.name || len(list) == 1 {
			return limitOf(model)
		}
	}
	return 0
}

// limitOf reads an element of the list of vLLM, OpenRouter, Anthropic, Groq, Mistral or llama.cpp.
func limitOf(model jsonscan.Fields) uint64 {
	return cmp.Or(model.Number("max_model_len"), model.Number("context_length"), model.Number("max_input_tokens"),
		model.Number("context_window"), model.Number("max_context_length"), model.Object("meta").Number("n_ctx"))
}
