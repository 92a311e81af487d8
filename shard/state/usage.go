package state

import (
	"math/big"
	"math/bits"
	"slices"
)

// A provider charges for more than the messages: tool definitions, its own instructions, a few
// tokens for each message, and a tokenizer that is not ours. Clients report what it has counted,
// and a line through the reports turns our counts into the provider's:
//
//	input tokens = overhead + scale x our tokens
//
// One report tells the overhead alone. The scale follows from several with windows of different
// sizes.

// Usage is what the reports of a context say. Immutable.
type Usage struct {
	Overhead uint64 // tokens of a request without messages
	ScalePPM uint64 // the provider's tokens for a million of ours
	Reports  []Report
}

// Report is one count of a provider: the tokens of a request whose messages have Ours by our count.
type Report struct{ Ours, Input uint64 }

const (
	// UsageMax bounds what a report may say.
	UsageMax = 1 << 40
	// reportsKept are the newest reports that count. More would hide a new model or new tools.
	reportsKept = 8
	// The scale is trusted between a half and three: beyond that something else has changed.
	scaleOne, scaleLeast, scaleMost = 1_000_000, 500_000, 3_000_000
)

// Theirs turns our count of a window into the provider's.
func (u *Usage) Theirs(ours uint64) uint64 {
	if u == nil || ours == 0 {
		return ours
	}
	return u.Overhead + mulDiv(ours, u.ScalePPM, scaleOne, true)
}

// Ours returns the most tokens by our count that have at most theirs by the provider's.
func (u *Usage) Ours(theirs uint64) uint64 {
	if u == nil || theirs == Whole {
		return theirs
	}
	return mulDiv(theirs-min(theirs, u.Overhead), scaleOne, u.ScalePPM, false)
}

// with returns the usage after one more report. used is what our answer said, with what was known
// then.
func (u *Usage) with(used, input uint64, rules uint32) *Usage {
	next := &Usage{ScalePPM: scaleOne}
	ours := u.Ours(used)
	if u != nil {
		next.Reports = slices.Clone(u.Reports[max(0, len(u.Reports)+1-reportsKept):])
		// No window says so little since the first report: it was read before, and has our count.
		if used <= u.Overhead {
			ours = used
		}
	}
	next.Reports = append(next.Reports, Report{Ours: ours, Input: input})
	if rules >= RulesContract && u.knowsScale() && !next.differInSize() {
		// In a long chat, each window is about as large as the last ones. A report of an empty
		// request then carries the scale, also through an export.
		next.Reports[0] = Report{Input: overheadOf(next.Reports[1:], u.ScalePPM)}
	}
	next.fit()
	return next
}

// knowsScale reports whether the reports have told a scale other than one. A scale at a bound is no
// tokenizer's.
func (u *Usage) knowsScale() bool {
	return u != nil && u.differInSize() && u.ScalePPM != scaleOne && u.ScalePPM > scaleLeast && u.ScalePPM < scaleMost
}

// differInSize reports whether the windows of the reports differ by more than a fifth, and so can
// tell the scale.
func (u *Usage) differInSize() bool {
	least, most := uint64(UsageMax), uint64(0)
	for _, r := range u.Reports {
		least, most = min(least, r.Ours), max(most, r.Ours)
	}
	return (most-least)*5 > most
}

// overheadOf returns the mean overhead of reports under a given scale.
func overheadOf(reports []Report, scalePPM uint64) uint64 {
	var ours, input uint64
	for _, r := range reports {
		ours += r.Ours
		input += r.Input
	}
	messages := mulDiv(ours, scalePPM, scaleOne, false)
	return (input - min(messages, input)) / uint64(len(reports))
}

// fit draws the line through the reports by least squares, in whole numbers: all replicas must get
// the same one. Where their sizes are within a fifth of each other, the scale stays one.
func (u *Usage) fit() {
	var n, x, y, xx, xy big.Int
	for _, r := range u.Reports {
		ours, input := new(big.Int).SetUint64(r.Ours), new(big.Int).SetUint64(r.Input)
		n.Add(&n, big.NewInt(1))
		x.Add(&x, ours)
		y.Add(&y, input)
		xx.Add(&xx, new(big.Int).Mul(ours, ours))
		xy.Add(&xy, new(big.Int).Mul(ours, input))
	}
	scale := big.NewInt(scaleOne)
	if u.differInSize() {
		up := new(big.Int).Sub(xy.Mul(&xy, &n), new(big.Int).Mul(&x, &y))
		down := new(big.Int).Sub(xx.Mul(&xx, &n), new(big.Int).Mul(&x, &x))
		scale = trusted(up.Quo(up.Mul(up, scale), down))
	}
	overhead := new(big.Int).Mul(scale, &x)
	overhead.Sub(new(big.Int).Mul(&y, big.NewInt(scaleOne)), overhead)
	overhead.Quo(overhead, n.Mul(&n, big.NewInt(scaleOne)))
	if overhead.Sign() < 0 && x.Sign() > 0 { // the provider counts less than we do, tools and all
		overhead.SetInt64(0)
		scale = trusted(y.Quo(y.Mul(&y, big.NewInt(scaleOne)), &x))
	}
	u.Overhead, u.ScalePPM = overhead.Uint64(), scale.Uint64()
}

func trusted(scale *big.Int) *big.Int {
	switch {
	case scale.Cmp(big.NewInt(scaleLeast)) < 0:
		return big.NewInt(scaleLeast)
	case scale.Cmp(big.NewInt(scaleMost)) > 0:
		return big.NewInt(scaleMost)
	}
	return scale
}

// mulDiv is a x b / c, rounded up or down, at most the largest number.
func mulDiv(a, b, c uint64, up bool) uint64 {
	hi, lo := bits.Mul64(a, b)
	if up {
		var carry uint64
		lo, carry = bits.Add64(lo, c-1, 0)
		hi += carry
	}
	if hi >= c {
		return 1<<64 - 1
	}
	q, _ := bits.Div64(hi, lo, c)
	return q
}

// applyUsage takes a report. It makes no version: nothing of the conversation changes.
func (m *Machine) applyUsage(ctx *Context, res *Result) bool {
	old, h := m.current(ctx, 0)
	res.Version = h.Version
	if old.Tombstoned {
		res.Code = CodeTombstoned
		return false
	}
	ext := *old
	ext.Usage = old.Usage.with(m.cmd.used, m.cmd.input, m.rules.Load())
	m.publish(ctx, h, old, &ext)
	m.captureView(ctx, res)
	return false
}
