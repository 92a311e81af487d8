package fulltext

import (
	"cmp"
	"math"
	"slices"
)

// The usual parameters of BM25: how fast repeated terms saturate, and how much length counts.
const (
	k1 = 1.2
	b  = 0.75
)

// neighborShares are the shares of a score that go to the messages one to four positions away. The
// answer to a question rarely repeats its words, and people spread one thought over several
// messages.
var neighborShares = [...]float64{0.4, 0.3, 0.2, 0.1}

// Hit is a candidate with its score.
type Hit struct {
	*Doc
	Context  string
	Language string // the setting of the context
	Score    float64
}

// Rank scores the candidates by BM25 with the statistics of all results, and returns those with a
// score, best first. Equal scores keep the order of the scan, which is newest first.
func (q *Query) Rank(results []*Result, neighbors bool) (hits []Hit) {
	weights, meanWords := q.statistics(results)
	var own []float64
	for _, r := range results {
		own = own[:0]
		for i := range r.Candidates {
			own = append(own, bm25(&r.Candidates[i], weights, meanWords))
		}
		for i := range r.Candidates {
			d, score := &r.Candidates[i], own[i]
			if neighbors {
				r.eachNeighbor(i, func(k int, share float64) { score += share * own[k] })
				for term, part := range d.Inherited[:min(len(d.Inherited), len(weights))] {
					score += weights[term] * part
				}
			}
			if score > 0 {
				hits = append(hits, Hit{Doc: d, Context: r.Context, Language: r.Language, Score: score})
			}
		}
	}
	slices.SortStableFunc(hits, func(x, y Hit) int { return cmp.Compare(y.Score, x.Score) })
	return hits
}

// Best returns the hits of a search, in the order in which recall would quote them. A long message
// loses at most half of its score, since only a snippet of it is shown. A search has only matches
// as candidates, so no other neighbor becomes a hit.
func (q *Query) Best(results []*Result) []Hit {
	return byDensity(q.Rank(results, true), sizeBias)
}

// eachNeighbor calls f with the index and the share of each candidate near candidate i.
func (r *Result) eachNeighbor(i int, f func(k int, share float64)) {
	reach, number := len(neighborShares), r.Candidates[i].Number
	for k := max(i-reach, 0); k <= min(i+reach, len(r.Candidates)-1); k++ {
		if away := max(r.Candidates[k].Number-number, number-r.Candidates[k].Number); away > 0 && away <= reach {
			f(k, neighborShares[away-1])
		}
	}
}

// statistics returns the weight of each term times its inverse document frequency, and the mean
// length of a message.
func (q *Query) statistics(results []*Result) (weights []float64, meanWords float64) {
	messages, words := 0.0, 0.0
	having := make([]float64, len(q.terms))
	for _, r := range results {
		messages, words = messages+float64(r.Messages), words+float64(r.Words)
		for i, n := range r.Having[:min(len(r.Having), len(having))] {
			having[i] += float64(n)
		}
	}
	weights = make([]float64, len(q.terms))
	for i, t := range q.terms {
		// A census may have counted in contexts whose results were cut off.
		lacking := max(messages-having[i], 0)
		weights[i] = t.Weight * math.Log(1+(lacking+0.5)/(having[i]+0.5))
	}
	return weights, words / max(messages, 1)
}

func bm25(d *Doc, weights []float64, meanWords float64) (score float64) {
	for i, n := range d.Counts[:min(len(d.Counts), len(weights))] {
		if n > 0 {
			score += weights[i] * saturate(n, d.Words, meanWords)
		}
	}
	return score
}

// saturate returns what n occurrences of a term count in a message of so many words.
func saturate(n, words int, meanWords float64) float64 {
	return float64(n) * (k1 + 1) / (float64(n) + k1*(1-b+b*float64(words)/meanWords))
}
