package gateway

import (
	"bytes"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/upstream"
	"github.com/fastpaca/context-store/store/turn"
)

// unsettledMessages end a request, and often differ in the next one: cache breakpoints move, and
// the quotation of recall goes.
const unsettledMessages = 3

// textMeter measures the text of requests. It cannot wait for a suspicious usage, because a window
// is freed once it is sent. But most requests begin like the one before them in their context, so it
// parses only the rest. It remembers hashes and sizes, and no text. The zero value is ready for use.
type textMeter struct {
	prefixes turn.Memory[measuredPrefix] // by context and prompt
}

// measuredPrefix is the start of a list of messages, up to the end of one.
type measuredPrefix struct {
	length int
	hash   uint64
	size   upstream.Text // with the prompt
}

func (p measuredPrefix) begins(list []byte) bool {
	return 0 < p.length && p.length < len(list) && turn.KeyOfBytes(list[:p.length]) == p.hash
}

// measure returns the size of the text in a prompt, which may be nil, and a list of messages. Both
// are valid JSON.
func (m *textMeter) measure(context string, prompt, list []byte, count func([]byte) int) upstream.Text {
	if !bytes.HasPrefix(list, []byte("[")) { // the input of Responses may be a string
		return addText(upstream.Text{}, [][]byte{prompt, list}, count)
	}
	key := turn.Key([2]uint64{turn.Key(context), turn.KeyOfBytes(prompt)})
	prefix := m.prefixes.Get(key)
	var unmeasured [][]byte
	elements := jsonscan.ValidArray(list, 0)
	if prefix.begins(list) {
		elements = jsonscan.ValidArrayAfter(list, prefix.length)
	} else { // a first turn, or one after a cut, an edit or a purge
		prefix = measuredPrefix{}
		unmeasured = append(unmeasured, prompt)
	}
	var ends []int
	for elements.Next() {
		message := elements.Value()
		unmeasured = append(unmeasured, message)
		ends = append(ends, elements.Start()+len(message))
	}
	if len(ends) > unsettledMessages {
		settled := len(unmeasured) - unsettledMessages
		prefix.length = ends[len(ends)-unsettledMessages-1]
		prefix.hash = turn.KeyOfBytes(list[:prefix.length])
		prefix.size = addText(prefix.size, unmeasured[:settled], count)
		m.prefixes.Put(key, prefix)
		unmeasured = unmeasured[settled:]
	}
	return addText(prefix.size, unmeasured, count)
}
