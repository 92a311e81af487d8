package gateway

import (
	"cmp"
	"time"

	"github.com/fastpaca/context-store/internal/upstream"
	"github.com/fastpaca/context-store/store/turn"
)

const (
	// limitLife is how long a limit is remembered. A server may come back with a larger context.
	limitLife = time.Hour
	// guessLife takes its place for a limit that the provider has not stated.
	guessLife = 5 * time.Minute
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

// get returns the capacity of a model whose server states the limit listed, which may be 0.
func (m *models) get(key modelKey, listed uint64) capacity {
	model, life := m.known.Get(turn.Key(key)), limitLife
	if model.guessed {
		life = guessLife
	}
	if time.Since(model.since) > life || model.limit+listed == 0 {
		// The next guess starts from what has worked, instead of far below it.
		model = capacity{accepted: model.accepted, longestReply: model.longestReply}
	}
	model.listed = listed
	return model
}

func (m *models) put(key modelKey, c capacity) {
	c.since = cmp.Or(c.since, time.Now())
	m.known.Put(turn.Key(key), c)
}
