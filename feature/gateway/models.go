package gateway

import (
	"cmp"
	"time"

	"github.com/fastpaca/context-store/internal/upstream"
	"github.com/fastpaca/context-store/store/turn"
)

const (
	// limitLife is how long a limit or a concession is remembered. A server may come back with a larger context.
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
	if model.guessed || model.altered > 0 {
		life = guessLife
	}
	if time.Since(model.since) > life || model.limit+model.altered+listed == 0 {
		// The next guess starts from what has worked, instead of far below it.
		model = capacity{
			accepted: model.accepted, suspected: model.suspected, longestReply: model.longestReply,
			suspectsAltered: model.suspectsAltered, suspectsExtras: model.suspectsExtras,
			concessions: model.concessions, conceded: model.conceded,
			suspectsRoles: model.suspectsRoles, files: model.files, lastSuspectFile: model.lastSuspectFile,
		}
	}
	if time.Since(model.conceded) > limitLife {
		model.concessions = concessions{}
	}
	if model.files != nil && time.Since(model.files.since) > rejectedFileLife {
		model.files = nil
	}
	model.listed = listed
	return model
}

func (m *models) put(key modelKey, c capacity) {
	c.since = cmp.Or(c.since, time.Now())
	m.known.Put(turn.Key(key), c)
}
