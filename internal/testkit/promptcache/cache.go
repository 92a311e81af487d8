// Package promptcache bills model requests by the rules of the providers' prompt caches, for tests
// and benchmarks. It reads Chat Completions, Responses and Messages. As their oracle, it shares no
// code with the server.
//
// The rules are those of the SDKs' types and of these guides:
//
//	https://developers.openai.com/api/docs/guides/prompt-caching
//	https://platform.claude.com/docs/en/build-with-claude/prompt-caching
//
// Only text has tokens, no entry expires, and every request reaches the machine that has its entry.
package promptcache

import (
	"strings"
	"sync"
)

// Bill is the charge for the input of one request, in tokens.
type Bill struct {
	Input   int     // all of it, including Read and Written
	Read    int     // from the cache
	Written int     // to the cache, at a surcharge
	Billed  float64 // the number of ordinary input tokens that cost the same
}

// Cache is the prompt cache of one account. The zero value is empty, and safe for concurrent use.
type Cache struct {
	// Count returns the tokens of a text. If it is nil, a word is a token.
	Count func(text string) int

	mu      sync.Mutex
	entries map[digest]bool
}

// plan says how a request uses the cache.
type plan struct {
	lookups []block
	writes  []block // in the order of the prompt
}

// writePrices has the price of a written token by the lifetime of its entry. An ordinary one costs 1.
var writePrices = map[string]float64{"5m": 1.25, "1h": 2, "30m": 1.25, "12h": 2.5}

// Bill charges a request body and stores its entries. An error is the provider's rejection, which
// leaves the cache unchanged. The model's name selects the rules, so Claude has its own also behind
// a proxy for Chat Completions. An unknown model has those of OpenAI's earlier models.
func (c *Cache) Bill(body []byte) (Bill, error) {
	request, err := decode(body)
	if err != nil {
		return Bill{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	p := prompt{request: request, model: modelOf(request.text("model")), count: c.Count}
	if p.count == nil {
		p.count = func(text string) int { return len(strings.Fields(text)) }
	}
	p.split()
	var use plan
	switch {
	case p.model.isClaude():
		use, err = p.planClaude()
	case p.model.isGPTSince(5, 6):
		use, err = p.planOpenAI()
	default:
		use, err = p.planEarlierOpenAI()
	}
	if err != nil {
		return Bill{}, err
	}
	return c.charge(&p, use), nil
}

func (c *Cache) charge(p *prompt, use plan) Bill {
	if c.entries == nil {
		c.entries = map[digest]bool{}
	}
	bill := Bill{Input: p.tokens}
	for _, b := range use.lookups {
		if c.entries[b.prefix] {
			bill.Read = max(bill.Read, b.tokens)
		}
	}
	for _, b := range use.writes {
		if b.tokens < p.model.minimumPrefix() {
			continue
		}
		c.entries[b.prefix] = true
		// An entry pays only for the tokens after the hit and after the previous entry.
		added := b.tokens - bill.Read - bill.Written
		price, hasSurcharge := writePrices[b.ttl]
		if added > 0 && hasSurcharge {
			bill.Written += added
			bill.Billed += price * float64(added)
		}
	}
	bill.Billed += p.model.readPrice() * float64(bill.Read)
	bill.Billed += float64(bill.Input - bill.Read - bill.Written)
	return bill
}
