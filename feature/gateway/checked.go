package gateway

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store/turn"
)

// An agent resends its history at each step, and hashing a message is about ten times faster than
// checking its JSON. So the gateway remembers the size and hash of each message of a long request, and
// does not check a message that the caller's previous request had in the same place.
//
// A hit only replaces work on equal bytes, so the cache decides the speed of a request and never its
// result. The hashes have a random key that does not leave the process (turn.KeyOfBytes).

const (
	// minCheckedBody is the size from which a request is remembered. Shorter ones would gain little,
	// and evict the others.
	minCheckedBody = 16 << 10
	// maxCheckedMessages of one request are remembered. Later ones are checked at each step.
	maxCheckedMessages = 1 << 15
	// usualNewMessages is room for the messages that a step adds.
	usualNewMessages = 16
)

// checkedMessage describes a message that is valid JSON. It has none of its text.
type checkedMessage struct {
	hash uint64
	size uint32
	form itemForm // in Responses
}

// begins reports whether a text begins with the message.
func (m checkedMessage) begins(text []byte) bool {
	size := int(m.size)
	// Only an object is sure to end there: 12 also begins 123.
	fitsObject := 0 < size && size <= len(text) && text[size-1] == '}'
	return fitsObject && turn.KeyOfBytes(text[:size]) == m.hash
}

// checkedList is what a request leaves for the next one of its conversation. The zero value leaves nothing.
type checkedList struct {
	cache *checkedCache
	key   uint64
	// first is the index of messages[0] in request.messages. Those before it are the opening.
	first    int
	messages []checkedMessage
}

// at returns the entry for an index of request.messages, or nil if there is none.
func (l *checkedList) at(index int) *checkedMessage {
	if index < l.first || index-l.first >= len(l.messages) {
		return nil
	}
	return &l.messages[index-l.first]
}

// remember stores the list. The request must be valid JSON.
func (l *checkedList) remember() {
	if len(l.messages) > 0 {
		l.cache.put(l.key, l.messages)
	}
}

// readMessages appends the remaining elements of the conversation to r.messages, and checks them all.
func (r *request) readMessages(all *jsonscan.Elements) {
	for all.Next() {
		r.messages = append(r.messages, all.Value())
	}
}

// readResentMessages is readMessages for a conversation that the cache may have. It sets r.checked.
func (r *request) readResentMessages(all *jsonscan.Elements, cache *checkedCache, sources []Source) {
	question := r.readOpening(all)
	if question == nil {
		return
	}
	list := checkedList{cache: cache, key: r.checkedKey(question, sources), first: len(r.messages)}
	previous := cache.get(list.key)
	expected := len(previous) + usualNewMessages
	list.messages = make([]checkedMessage, 0, expected)
	r.messages = slices.Grow(r.messages, expected)
	for i := 0; i < maxCheckedMessages && all.Next(); i++ {
		var checked checkedMessage
		if i < len(previous) && previous[i].begins(r.body[all.Start():]) {
			checked = previous[i]
			all.AssumeSize(int(checked.size))
		} else { // a new or an edited message, or one whose cache breakpoint has moved
			message := all.Value()
			checked = checkedMessage{hash: turn.KeyOfBytes(message), size: uint32(len(message))}
		}
		list.messages = append(list.messages, checked)
		r.messages = append(r.messages, all.Value())
	}
	r.readMessages(all)
	r.checked = list
}

// readOpening reads the instructions and the message after them, and returns that one. It returns nil
// if the list has none, or is malformed.
func (r *request) readOpening(all *jsonscan.Elements) (question []byte) {
	for all.Next() {
		message := all.Value()
		r.messages = append(r.messages, message)
		role := jsonscan.String(jsonscan.Lookup(message, "role"))
		if role != "system" && role != "developer" {
			return message
		}
	}
	return nil
}

// checkedKey returns the key of the conversation whose opening has just been read. The first question
// tells chats apart that name no context, or only after their messages. Their instructions would not:
// many chats share them, and some have the time of day.
func (r *request) checkedKey(question []byte, sources []Source) uint64 {
	type conversation struct {
		// With the caller, not even the time of a response says what another caller has sent.
		caller        string
		path, context string
		question      uint64
		// opening keeps each message at its index, for which its itemForm was found.
		opening int
	}
	named := r.Header.Get(headerContext)
	for _, source := range sources {
		named = cmp.Or(named, source.read(r))
	}
	return turn.Key(conversation{
		caller: r.Header.Get(feature.CallerHeader), path: r.URL.Path, context: named,
		question: turn.KeyOfBytes(question), opening: len(r.messages),
	})
}
