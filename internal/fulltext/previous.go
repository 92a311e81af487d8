package fulltext

import (
	"cmp"
	"math"
	"slices"
)

const (
	// previousMax bounds how much of the previous question, and of its reply, is read, in bytes. Of a
	// longer one, the start and the end count.
	previousMax = 2048
	// previousTerms bounds the terms that they add, since each makes a scan slower.
	previousTerms = 32
	// previousWeight is the weight of those terms together. It is below that of one word of the
	// question, so the question decides which part of a long message is quoted.
	previousWeight = 0.5
)

// WithPrevious returns q with the most frequent terms of the exchange before it, as far as TermsMax
// leaves room. A follow-up such as "Why?" has no terms of its own, so q may be nil. The result is nil
// if there is no term at all.
func WithPrevious(q *Query, question, reply string) *Query {
	p := newParser(prosePhraseMax)
	var own []Term
	if q != nil {
		own = q.terms
	}
	for _, t := range own {
		p.add(t.Words)
	}
	first := len(p.terms)

	// A word of a short question says more about the topic than one of a long reply.
	frequency := map[int]float64{}
	for _, text := range []string{question, reply} {
		occurrences := p.addFree(WithoutPrefixes(clip(text, previousMax)), false)
		for _, term := range occurrences {
			frequency[term] += 1 / math.Sqrt(float64(len(occurrences)))
		}
	}
	added := p.terms[first:]
	for i := range added {
		added[i].Weight = frequency[first+i]
		added[i].Previous = true
	}
	slices.SortStableFunc(added, func(x, y Term) int { return cmp.Compare(y.Weight, x.Weight) })
	added = added[:min(len(added), previousTerms, max(TermsMax-len(own), 0))]
	if len(added) == 0 {
		return q
	}

	total := 0.0
	for _, t := range added {
		total += t.Weight
	}
	for i := range added {
		added[i].Weight *= previousWeight / total
	}
	return NewQuery(slices.Concat(own, added))
}

// ownTerms returns the number of terms before those of the previous exchange.
func (q *Query) ownTerms() int {
	if i := slices.IndexFunc(q.terms, func(t Term) bool { return t.Previous }); i >= 0 {
		return i
	}
	return len(q.terms)
}

// IgnorePrevious makes a candidate match no term of the previous exchange. The messages of that
// exchange match them best, and would pass their score on to whatever stands before them.
func (q *Query) IgnorePrevious(d *Doc) {
	d.Counts = d.Counts[:min(len(d.Counts), q.ownTerms())]
}

// rankPrevious is Rank for the terms of the previous exchange alone.
func (q *Query) rankPrevious(results []*Result) []Hit {
	own := q.ownTerms()
	if own == len(q.terms) {
		return nil
	}
	weights, meanWords := q.statistics(results)
	clear(weights[:own])
	return rankBy(weights, meanWords, results, true)
}
