package convtest

import "sync"

// parsedMax bounds the cache of read, which starts over when it is full.
const parsedMax = 4096

var parsed = struct {
	sync.Mutex
	turns map[string]turn
}{turns: map[string]turn{}}

// read is parse with a cache. Property tests check the whole conversation after every append, so
// they would decode each message hundreds of times. The caller must not modify the turn's slices.
func read(message string) turn {
	parsed.Lock()
	defer parsed.Unlock()
	t, ok := parsed.turns[message]
	if !ok {
		if len(parsed.turns) == parsedMax {
			clear(parsed.turns)
		}
		t = parse(message)
		parsed.turns[message] = t
	}
	return t
}
