package gateway

import (
	"cmp"
	"time"
)

// The gateway has no table of models. A server may state the limit of each in its metadata, which all
// conversations share. Beyond that, the gateway learns the limit from the provider's errors, and how
// the provider counts from the usage of large requests. A caller's content can set both: an error
// may repeat its text, and a file counts more than we see. So conversations share neither.

const (
	// blindCut is the share of a rejected request that is kept if the provider states no numbers.
	blindCut = 0.7
	// repeatedCut takes its place if that was not enough. A steeper one would save rejected
	// calls, which cost nothing, and leave more of the model's context unused.
	repeatedCut = 0.45
	// leastCut is the most that is kept of any rejected request.
	leastCut = 0.95
	// scaleMargin is added to a measured scale, since the next request has other text.
	scaleMargin = 1.04
	// unmeasuredScale allows for a chat template and another tokenizer, until the first reply.
	unmeasuredScale = 1.15
	// fixedSteps rounds the size of instructions, so that a date in them does not move the cut.
	fixedSteps = 32
	// minScale and maxScale bound the scale. Beyond them the provider has counted what we do not
	// see, such as a document behind a URL.
	minScale, maxScale = 0.5, 4
	// defaultReply is the room that is left for a reply without max_tokens, in a large context.
	defaultReply = 4096
)

// capacity is what is known of one model. The zero value knows nothing.
type capacity struct {
	listed      uint64  // the limit in the server's metadata, in the provider's tokens
	limit       uint64  // the one that its errors have shown
	guessed     bool    // the provider has not stated limit
	countsReply bool    // see overflow
	scale       float64 // the provider's tokens for one of ours; 0 stands for 1
	accepted    uint64  // the largest request that has succeeded, in the provider's tokens
	// inputOnly is upstream.Limit.InputOnly of listed.
	inputOnly bool
	// fixed is the turn.Window.Fixed of the newest turn.
	fixed uint64
	// longestReply is the most tokens of a reply so far, with its reasoning.
	longestReply uint64
	since        time.Time // when limit was learned
}

// lowestLimit returns the lower of the two limits, or 0 if neither is known.
func (c capacity) lowestLimit() uint64 {
	return min(cmp.Or(c.limit, c.listed), cmp.Or(c.listed, c.limit))
}

// room returns the size to which a request is cut, and the size up to which a client's own history
// is left alone, both by our count. They are 0 if the limit is unknown. maxReply may be 0.
func (c capacity) room(maxReply uint64) (limit, accepts uint64) {
	total := c.lowestLimit()
	if total == 0 {
		return 0, 0
	}
	// Clients often ask for more than any reply needs, and most providers do not mind.
	reserve := min(cmp.Or(maxReply, c.likelyReply(total)), c.free(total)/2)
	if c.inputOnly && c.limit == 0 {
		// Some room stays, since such metadata is also given for models whose replies share the limit.
		reserve = min(reserve, c.likelyReply(total))
	}
	var required uint64
	if total == c.listed || !c.guessed {
		// llama-server accepts any prompt below its limit, and ends the reply there.
		required = min(reserve, max(defaultReply, c.likelyReply(total)))
	}
	if c.countsReply && maxReply < total {
		required = max(required, maxReply)
	}
	return c.ours(total - max(reserve, required)), c.ours(total - required)
}

// free returns what instructions and tools leave of a context, for the messages and the reply.
func (c capacity) free(total uint64) uint64 {
	fixed := uint64(float64(c.fixed) * c.ratio())
	fixed -= fixed % max(total/fixedSteps, 1)
	return total - min(fixed, total)
}

// likelyReply returns the room for a reply in a context of total tokens. After long replies it
// grows by doubling, since each change moves the cut.
func (c capacity) likelyReply(total uint64) uint64 {
	reserve := max(min(total/8, defaultReply), 1)
	for reserve < total && reserve-reserve/4 < c.longestReply {
		reserve *= 2
	}
	return reserve
}

// statedLimit returns the limit if an error has stated it, and otherwise 0.
func (c capacity) statedLimit() uint64 {
	if c.guessed {
		return 0
	}
	return c.limit
}

func (c capacity) ours(theirs uint64) uint64 {
	return max(uint64(float64(theirs)/c.ratio()), 1)
}

func (c capacity) ratio() float64 { return cmp.Or(c.scale, 1) }

// rejected learns from an overflow. estimate is our count of the request, and kept the share of it
// that is assumed to fit if the error states no limit.
func (c *capacity) rejected(o overflow, estimate, maxReply uint64, kept float64) {
	c.since = time.Time{}
	inputFits := 0 < o.input && o.input < o.limit
	c.countsReply = c.countsReply || o.countsReply || inputFits
	if o.input > 0 {
		c.setScale(float64(o.input) / float64(estimate))
	}
	if o.limit == 0 {
		size := float64(estimate) * c.ratio()
		c.limit, c.guessed = max(uint64(size*kept), 1), true
		// A request with a large file must not shrink the later ones.
		if float64(c.accepted) < size {
			c.limit = max(c.limit, c.accepted)
		}
		return
	}
	c.limit, c.guessed = o.limit, false
	if limit, _ := c.room(maxReply); o.input == 0 && estimate <= limit {
		// By our count it fits, so the provider counts more.
		c.setScale(c.ratio() * float64(limit) / float64(estimate) / blindCut)
	}
}

// succeeded learns from a reply. input is the provider's count of the request; both may be 0.
func (c *capacity) succeeded(estimate, input uint64) {
	total := c.lowestLimit()
	nearLimit := float64(estimate)*c.ratio() > float64(total)/2
	large := nearLimit || input > total/4
	if input == 0 {
		input = uint64(float64(estimate) * c.ratio())
	} else if estimate > 0 && total > 0 && large {
		// Each change of the scale moves the cut, and so defeats the prompt cache.
		measured := float64(input) / float64(estimate)
		tooHigh := measured*scaleMargin*scaleMargin*scaleMargin < c.ratio()
		// A short request, such as one without tool steps, must not undo a rejection.
		mayLower := tooHigh && nearLimit
		if measured > c.ratio() || mayLower {
			c.setScale(max(measured, c.ratio()*blindCut))
		}
	}
	c.accepted = max(c.accepted, input)
	switch {
	case c.guessed:
		c.limit = max(c.limit, input)
	case float64(input)*blindCut > float64(c.limit):
		c.limit = 0 // the model has a larger context by now
	}
}

func (c *capacity) setScale(measured float64) {
	c.scale = min(max(measured*scaleMargin, minScale), maxScale)
}
