package upstream

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/fastpaca/context-store/internal/lru"
)

// A client remembers the limit that its server states for each model. All conversations and the
// summarizer share it, so only the server's metadata sets it, and never the response to a caller.

const (
	// limitWait is how long the first calls to a model wait for its limit. Later ones never wait.
	limitWait = 2 * time.Second
	// lookUpTimeout bounds a lookup, which continues in the background after limitWait.
	lookUpTimeout = 30 * time.Second
	// statedLife is the age at which a limit is looked up again, since a server may restart with
	// another. unstatedLife takes its place if the server has stated none.
	statedLife, unstatedLife = time.Minute, 10 * time.Minute
	// Callers choose the names of models. Past modelsMax, the least recently used is forgotten. Past
	// lookUpsMax lookups in flight, or modelNameMax bytes, a limit stays unknown.
	modelsMax, lookUpsMax, modelNameMax = 4096, 32, 512
	// largerContextBeta gives some of Anthropic's models a larger context than their metadata states.
	largerContextBeta = "context-1m"
)

// Limit is what a server states about a model.
type Limit struct {
	// Tokens is the size of the context, for a request and its reply. It is 0 if it is unknown.
	Tokens uint64
	// Ollama says that the server has Ollama's API.
	Ollama bool
	// InputOnly says that the server states another limit for the reply, so Tokens may exclude it.
	InputOnly bool
}

// Limit returns the limit of a model, for a request whose header Anthropic-Beta has betas.
func (c *Client) Limit(ctx context.Context, model, betas string) Limit {
	if c.hasLargerContext(betas) {
		return Limit{}
	}
	return c.limits.get(ctx, model, false)
}

// LimitAfterReply is Limit for a model that has just replied, and so is loaded. Ollama states the
// limits of loaded models only.
func (c *Client) LimitAfterReply(ctx context.Context, model, betas string) Limit {
	if c.hasLargerContext(betas) {
		return Limit{}
	}
	return c.limits.get(ctx, model, true)
}

func (c *Client) hasLargerContext(betas string) bool {
	for name, value := range c.headers {
		if strings.EqualFold(name, "Anthropic-Beta") {
			betas += "," + value
		}
	}
	return strings.Contains(betas, largerContextBeta)
}

// limitCache has the limits of one server.
type limitCache struct {
	lookUp func(ctx context.Context, model string) statement

	mu       sync.Mutex
	byModel  lru.Cache[string, *cachedLimit] // each has the size 1
	inFlight int
}

// cachedLimit is the state of one model.
type cachedLimit struct {
	limit   Limit
	expires time.Time
	// awaitsReply says that the next reply of the model starts another lookup.
	awaitsReply bool
	// waitLeft is the part of limitWait that the next lookup may use.
	waitLeft time.Duration
	// done is closed when the lookup in flight ends, and is nil without one. Callers wait for it
	// until waitUntil.
	done      chan struct{}
	waitUntil time.Time
}

func (c *limitCache) get(ctx context.Context, model string, replied bool) Limit {
	if len(model) > modelNameMax {
		return Limit{}
	}
	c.mu.Lock()
	entry := c.entryOf(model)
	loaded := replied && entry.awaitsReply
	due := loaded || time.Now().After(entry.expires)
	if due && entry.done == nil && c.inFlight < lookUpsMax {
		c.inFlight++
		entry.done = make(chan struct{})
		entry.waitUntil = time.Now().Add(entry.waitLeft)
		go c.refresh(entry, model, replied)
	}
	now := *entry
	c.mu.Unlock()

	wait := time.Until(now.waitUntil)
	if now.done == nil || wait <= 0 {
		return now.limit
	}
	select {
	case <-now.done:
	case <-time.After(wait):
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return entry.limit
}

// entryOf returns the entry of a model, which it may add. The caller holds c.mu.
func (c *limitCache) entryOf(model string) *cachedLimit {
	entry, ok := c.byModel.Get(model)
	if !ok {
		entry = &cachedLimit{waitLeft: limitWait}
		c.byModel.Put(model, entry, 1, modelsMax)
	}
	return entry
}

// refresh makes one lookup. It outlasts the call that has started it, since others need the result.
func (c *limitCache) refresh(entry *cachedLimit, model string, replied bool) {
	ctx, cancel := context.WithTimeout(context.Background(), lookUpTimeout)
	defer cancel()
	stated := c.lookUp(ctx, model)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.inFlight--
	close(entry.done)
	entry.done = nil

	// A model that is unloaded, or a server that is down, most likely returns with the same limit.
	if !stated.notYet || entry.limit.Tokens == 0 {
		entry.limit = stated.Limit
	}
	entry.awaitsReply = stated.notYet && !replied
	entry.waitLeft = 0
	if entry.awaitsReply && stated.Ollama {
		// The first reply waits for the second lookup, so that the next call has the limit.
		entry.waitLeft = time.Until(entry.waitUntil)
	}
	life := statedLife
	if stated.Tokens == 0 && !stated.notYet {
		life = unstatedLife
	}
	entry.expires = time.Now().Add(life)
}
