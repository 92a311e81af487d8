package message

import (
	"slices"

	"github.com/fastpaca/context-store/internal/models"
)

// A window may count a message with a dozen estimators, to find the one that has counted it first. Each count of a
// PDF would decode all of it. So a Message remembers what it has found in a large part, until the next Read.

// largePartBytes is the size from which a part with files is walked only once.
const largePartBytes = 64 << 10

// largePart is the files of the part at a span.
type largePart struct {
	at    Span
	files []foundFile
}

// foundFile is all that the price of a file depends on.
type foundFile struct {
	media  Media
	detail models.Detail
}

// largePartTokens returns the tokens of the files in the part at s, which is an object or a list.
func (m *Message) largePartTokens(s Span, cost MediaCost) (tokens int) {
	i := slices.IndexFunc(m.largeParts, func(p largePart) bool { return p.at == s })
	if i < 0 {
		c := coster{m: m, kind: KindMedia, part: s, listsFiles: true}
		c.walk(s, 0)
		i = len(m.largeParts)
		m.largeParts = append(m.largeParts, largePart{at: s, files: c.files})
	}
	for _, file := range m.largeParts[i].files {
		if cost.Images.HasDetails() {
			cost.detail = file.detail
		}
		tokens += m.fileTokens(file.media, cost)
	}
	return tokens
}

// addFile counts a file, or lists it.
func (c *coster) addFile(file Media) {
	if c.listsFiles {
		c.files = append(c.files, foundFile{media: file, detail: c.media.detail})
		return
	}
	c.tokens += c.m.fileTokens(file, c.media)
}
