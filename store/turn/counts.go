package turn

import "github.com/fastpaca/context-store/internal/message"

// leastCachedBytes is the size from which a text is worth an entry in tokenCounts.
const leastCachedBytes = 256

// tokenCounts has the tokens of tools and instructions, which an application sends with every turn.
// It holds hashes, and no text. The zero value is ready for use by any goroutine.
type tokenCounts struct {
	tokens Memory[int] // by estimator and text
}

// cached returns count, which is that of the named estimator, with this cache before it.
func (c *tokenCounts) cached(estimator string, count message.Count) message.Count {
	return func(text []byte) int {
		if len(text) < leastCachedBytes {
			return count(text)
		}
		key := Key([2]uint64{Key(estimator), KeyOfBytes(text)})
		tokens := c.tokens.Get(key)
		if tokens == 0 {
			tokens = count(text)
			c.tokens.Put(key, tokens)
		}
		return tokens
	}
}
