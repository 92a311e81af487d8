package message

import "slices"

// limits are what a provider accepts in one request, by its documentation. 0 is no limit.
type limits struct {
	bytes             int // of the request
	images, documents int
	// manyImages is the number of images above which none may be larger than largeSide.
	manyImages int
	// imageBytes (in base64) and imageSide (in pixels) bound a single image.
	imageBytes, imageSide int
	// documentsAreImages says that documents count against images, too.
	documentsAreImages bool
	// documentBytes (in base64) bounds a single document other than a PDF.
	documentBytes int
}

const (
	// largeSide is Claude's bound in pixels for requests with many images.
	largeSide = 2000
	// reservedBytes are left for what the caller adds to a request, such as tool definitions.
	reservedBytes = 1 << 20
	// keptPercent is how much of a limit stays in use once it was exceeded. The rest is room
	// for new files, so that the prompt cache is not lost with each of them.
	keptPercent = 70
)

// fileCount counts the files of some messages.
type fileCount struct{ all, images, large, documents int32 }

func (n *fileCount) add(other fileCount, times int32) {
	n.all, n.images = n.all+times*other.all, n.images+times*other.images
	n.large, n.documents = n.large+times*other.large, n.documents+times*other.documents
}

// excess says which limits are exceeded.
type excess struct{ bytes, images, documents bool }

// exceeded compares a request of size bytes with a percentage of the limits.
func (l *limits) exceeded(n fileCount, size, percent int) excess {
	over := func(n, limit int) bool { return limit > 0 && n > limit*percent/100 }
	return excess{
		bytes:     over(size+reservedBytes, l.bytes),
		images:    over(int(n.images), l.images) || n.large > 0 && over(int(n.images), l.manyImages),
		documents: over(int(n.documents), l.documents),
	}
}

func (l *limits) allow(n fileCount, size int) bool { return l.exceeded(n, size, 100) == excess{} }

// attachment is a file of a message.
type attachment struct {
	file  *Piece
	owner *Piece // the piece of the message: the file itself, or the result that holds it
}

// attachments returns the files of the message.
func (s *stored) attachments() (all []attachment) {
	for i := range s.pieces {
		p := &s.pieces[i]
		if p.Kind == KindMedia {
			all = append(all, attachment{p, p})
		}
		for k := range p.Output {
			if p.Output[k].Kind == KindMedia {
				all = append(all, attachment{&p.Output[k], p})
			}
		}
	}
	return all
}

// rebuild makes sure that the file's piece is encoded anew, and not copied from the stored message.
func (a attachment) rebuild() { a.owner.Raw, a.owner.from.fits = nil, false }

// blankScreen is a PNG of one pixel.
const blankScreen = "data:image/png;base64,iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNkYPhfDwAChwGA60e6kgAAAABJRU5ErkJggg=="

// replace puts a note in the place of the file.
func (a attachment) replace(to *format, why Reason, note string) {
	a.owner.from.lose(a.owner.part, why)
	raw := a.owner.raw(to.shape)
	if a.rebuild(); hasType(raw, "computer_call_output") { // its output must be an image
		a.owner.Raw = with(raw, "output", jsonObject("type", "computer_screenshot", "image_url", blankScreen))
	}
	a.file.Kind, a.file.Text = KindText, a.file.Media.note(note)
	a.file.Media, a.file.Signature, a.file.Meta = File{}, nil, nil
}

// checkFiles repairs and counts the files of a message, and replaces those that the provider would
// reject in any request.
func (c *conversation) checkFiles(from *stored) {
	l := &c.to.limits
	for _, a := range from.attachments() {
		f, verbatim := &a.file.Media, c.verbatim(a.owner)
		// Only these two compare the label with the content. Gemini reads both alphabets of
		// base64.
		relabeled, recoded := f.repair()
		if verbatim && (relabeled && (c.to.shape == Anthropic || c.to.shape == Bedrock) || recoded && c.to.shape != Gemini) {
			if c.to.part(&Piece{Kind: KindMedia, Media: *f}) != nil && !hasType(a.owner.Raw, "computer_call_output") {
				a.rebuild()
			}
		}
		count, side := f.count()
		size := len(f.Data) - len(`""`)
		switch {
		case !verbatim && c.to.part(&Piece{Kind: KindMedia, Media: f.sample()}) == nil:
			if a.file != a.owner { // a message gets a note only if it has nothing else
				a.replace(c.to, NotConverted, cannotShow)
			}
		case count.images > 0 && (l.imageBytes > 0 && size > l.imageBytes || l.imageSide > 0 && side > l.imageSide):
			a.replace(c.to, OverLimit, "an image that is too large for the model")
		case count.documents > 0 && l.documentBytes > 0 && size > l.documentBytes && f.kind() != "application/pdf":
			a.replace(c.to, OverLimit, "a document that is too large for the model")
		default:
			if l.documentsAreImages {
				count.images += count.documents
			}
			a.file.counted = count
			from.files.add(count, 1)
		}
	}
}

// limitFiles replaces the oldest files by notes while the window exceeds the provider's limits. It
// goes through the messages as they arrived, so that a later window replaces the same files.
func (c *conversation) limitFiles(keepThinking bool) {
	var (
		l    = &c.to.limits
		kept []attachment
		n    fileCount
		size int
	)
	for i, from := range c.stored {
		older := len(kept)
		for _, a := range from.attachments() {
			if a.file.counted.all > 0 {
				kept = append(kept, a)
			}
		}
		n.add(from.files, 1)
		if size += from.size; len(kept) == 0 || l.allow(n, size) {
			continue
		}
		over := l.exceeded(n, size, 100)
		for k, a := range kept {
			percent := keptPercent
			if k >= older { // the model has not seen these yet
				percent = 100
			}
			still, count := l.exceeded(n, size, percent), a.file.counted
			if over.bytes && still.bytes && len(a.file.Media.Data) > 0 || over.images && still.images && count.images > 0 ||
				over.documents && still.documents && count.documents > 0 {
				n.add(count, -1)
				size -= len(a.file.Media.Data)
				a.replace(c.to, OverLimit, "a file that was removed to fit the request")
				c.contextual = true
				// What Claude thought since the file came is bound to it.
				if !keepThinking {
					c.widenStale(Span{a.owner.from.index, i + 1})
				}
			}
		}
		kept = slices.DeleteFunc(kept, func(a attachment) bool { return a.file.Kind != KindMedia })
	}
}

func (c *conversation) widenStale(s Span) {
	if c.stale.From < c.stale.To {
		s = Span{min(s.From, c.stale.From), max(s.To, c.stale.To)}
	}
	c.stale = s
}
