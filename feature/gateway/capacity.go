package gateway

import (
	"cmp"
	"time"
)

// The gateway has no table of models. It learns the limit of each from the provider's errors, and
// how the provider counts from the usage of large requests. A caller's content can set both: an
// error may repeat its text, and a file counts more than we see. So conversations share neither.

const (
	// blindCut is the share of a rejected request that is kept if the provider states no numbers.
	blindCut = 0.7
	// repeatedCut takes its place if that was not enough. A steeper one would save rejected
	// calls, which cost nothing, and leave more of the model's context unused.
	repeatedCut = 0.45
	// leastCut is the most that is kept of any rejected request.
	leastCut = 0.95
	// leastBlindLimit is the lowest limit that is remembered after errors that report no overflow.
	leastBlindLimit = 2000
	// scaleMargin is added to a measured scale, since the next request has other text.
	scaleMargin = 1.04
	// minScale and maxScale bound the scale. Beyond them the provider has counted what we do not
	// see, such as a document behind a URL.
	minScale, maxScale = 0.5, 4
	// defaultReply is the most room that is left for a reply without max_tokens.
	defaultReply = 4096
)

// capacity is what is known of one model. The zero value knows nothing.
type capacity struct {
	limit       uint64  // in the provider's tokens
	guessed     bool    // the provider has not stated limit
	countsReply bool    // see overflow
	scale       float64 // the provider's tokens for one of ours; 0 stands for 1
	accepted    uint64  // the largest request that has succeeded, in the provider's tokens
	// suspected is the limit that errors of unknown wording have suggested last, or 0.
	suspected uint64
	// altered is the size, by our count, from which on the provider rejects a turn.AlteredWindow, or 0.
	altered uint64
	since   time.Time // when it was learned
}

// room returns the size to which a request is cut, and the size that the provider still accepts,
// both by our count. They are 0 if the limit is unknown. maxReply may be 0.
func (c capacity) room(maxReply uint64) (limit, accepts uint64) {
	if c.limit == 0 {
		return 0, 0
	}
	// Clients often ask for more than any reply needs, and most providers do not mind.
	reserve := min(maxReply, c.limit/2)
	if maxReply == 0 {
		reserve = min(c.limit/8, defaultReply)
	}
	var required uint64
	if c.countsReply && maxReply < c.limit {
		required = maxReply
	}
	return c.ours(c.limit - max(reserve, required)), c.ours(c.limit - required)
}

// statedLimit returns the limit if the provider has stated it, and otherwise 0.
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

// rejected learns from an overflow. estimate is our count of the request, and again says that it
// was cut after an earlier overflow.
func (c *capacity) rejected(o overflow, estimate, maxReply uint64, again bool) {
	c.countsReply = c.countsReply || o.countsReply || 0 < o.input && o.input < o.limit
	if o.input > 0 {
		c.setScale(float64(o.input) / float64(estimate))
	}
	if o.limit == 0 {
		size := float64(estimate) * c.ratio()
		kept := blindCut
		if again {
			kept = repeatedCut
		}
		c.limit, c.guessed = max(uint64(size*kept), 1), true
		// A request with a large file must not shrink the later ones.
		if float64(c.accepted) < size {
			c.limit = max(c.limit, c.accepted)
		}
		// An earlier turn has tried the sizes in between.
		if 0 < c.suspected && float64(c.suspected) < size {
			c.limit = min(c.limit, c.suspected)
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
	if input == 0 {
		input = uint64(float64(estimate) * c.ratio())
	} else if estimate > 0 && c.limit > 0 && input > c.limit/4 {
		// Each change of the scale moves the cut, and so defeats the prompt cache.
		measured := float64(input) / float64(estimate)
		tooHigh := measured*scaleMargin*scaleMargin*scaleMargin < c.ratio()
		// A short request, such as one without tool steps, must not undo a rejection.
		nearLimit := float64(estimate)*c.ratio() > float64(c.limit)/2
		if measured > c.ratio() || tooHigh && nearLimit {
			c.setScale(max(measured, c.ratio()*blindCut))
		}
	}
	c.accepted = max(c.accepted, input)
	if !c.guessed && input > c.suspected {
		c.suspected = 0
	}
	switch {
	case c.guessed:
		c.limit = max(c.limit, input)
	case float64(input)*blindCut > float64(c.limit):
		c.limit = 0 // the model has a larger context by now
	}
}

// suspect follows a reply to a request that was cut after an error of unknown wording. The cause may
// have been one message or a passing fault, so the guess cuts later turns only if it happens again.
func (c *capacity) suspect() {
	confirmed := c.suspected > 0
	c.limit = max(c.limit, leastBlindLimit)
	c.suspected = c.limit
	if !confirmed {
		c.limit, c.guessed = 0, false
	}
}

func (c *capacity) setScale(measured float64) {
	c.scale = min(max(measured*scaleMargin, minScale), maxScale)
}
