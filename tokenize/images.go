package tokenize

// Images bounds what a family's models charge for an image. Within the bounds an image counts by
// its pixels. A field that is 0 leaves the bound of Claude up to 4.6; see package message.
type Images struct {
	Least, Most int // tokens
	LongestSide int // pixels; a larger image is scaled down first
}

// An estimator stands for several models. Where these differ, the bounds are those of a widely used
// one that charges more, since a count that is too low lets a request exceed its budget.
var (
	// GPT-4o charges 85 tokens, and 170 for each tile of 512 pixels. The small models of GPT-5
	// charge by area.
	openAIImages = Images{Least: 85 + 170}
	// Gemini 3 charges this for any size at its default media resolution. Gemini 2.5 charges
	// from 258.
	geminiImages = Images{Least: 1120}
	// Llama 4 charges 144 tokens for a thumbnail, and for each of up to 16 tiles of 336 pixels.
	// Most images have four tiles or more.
	llamaImages = Images{Least: 5 * 144, Most: 17 * 144}
	// Claude reads three times as many pixels since 4.7.
	claudeSince47Images = Images{Most: 4784, LongestSide: 2576}
)

// Images returns the bounds for an image under this estimator.
func (c *Counter) Images() Images {
	switch {
	case c.family != nil:
		return c.family.images
	case c.chars > 0:
		return Images{} // names no model
	}
	return openAIImages
}
