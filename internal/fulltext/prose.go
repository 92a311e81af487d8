package fulltext

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// ProseMax bounds how much of a message is a query, in bytes. Of a longer one, the start and
	// the end count.
	ProseMax = 128 << 10
	// prosePhraseMax bounds the words of an identifier in prose, such as a URL or minified code.
	prosePhraseMax = 16
	// requestTerms bounds the terms of a sentence that count as the request, since pasted text may
	// run into it without punctuation. Past so many in the whole message, they share their weight.
	requestTerms = 24
	// statementWeight is the most that a term weighs if it is not in a question.
	statementWeight = 0.9
	// restWeight, divided by the square root of their number, is the weight of the terms outside
	// the request.
	restWeight = 3
)

// ParseProse makes a query of text that was not written as one, such as a user's message. Quotes and
// stars mean nothing. It returns nil if there are only stop words. A query that is TooLong must be
// narrowed before a scan.
//
// People put their request into a question, or before or after the text that they paste. The terms
// of other sentences weigh less the more there are, so that a paste does not outvote the request.
func ParseProse(text string) *Query {
	p := newParser(prosePhraseMax)
	all := slices.Collect(sentences(ClipProse(text)))
	request := map[int]float64{} // weights by term
	mark := func(terms []int, weight float64) {
		for _, term := range terms {
			request[term] = max(request[term], weight)
		}
	}
	for i, sentence := range all {
		terms := p.addFree(WithoutPrefixes(sentence), false)
		head := terms[:min(len(terms), requestTerms)]
		tail := terms[max(len(terms)-requestTerms, 0):]
		if i == 0 {
			mark(head, statementWeight)
		}
		if i == len(all)-1 {
			mark(tail, statementWeight)
		}
		if isQuestion(sentence) {
			mark(tail, 1)
		}
	}
	if len(p.terms) == 0 {
		return nil
	}
	// A pasted interview or FAQ has questions, too.
	share := min(requestTerms/float64(len(request)), 1)
	rest := min(restWeight/math.Sqrt(float64(len(p.terms)-len(request))), statementWeight)
	for i := range p.terms {
		p.terms[i].Weight = cmp.Or(request[i]*share, rest)
	}
	return NewQuery(p.terms)
}

// ClipProse returns the part of a text that ParseProse reads.
func ClipProse(text string) string { return clip(text, ProseMax) }

// clip returns the start and the end of a text, at most size bytes.
func clip(text string, size int) string {
	if len(text) <= size {
		return text
	}
	head, tail := text[:size/2-1], text[len(text)-size/2:]
	return strings.ToValidUTF8(head+"\n"+tail, "")
}

// sentences yields the sentences and lines of a text that have a word.
func sentences(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		from, hasWord := 0, false
		for at, r := range text {
			hasWord = hasWord || unicode.IsLetter(r) || unicode.IsDigit(r)
			if !hasWord || !endsSentence(text[at:]) {
				continue
			}
			to := at + utf8.RuneLen(r)
			if !yield(text[from:to]) {
				return
			}
			from, hasWord = to, false
		}
		if hasWord {
			yield(text[from:])
		}
	}
}

// endsSentence reports whether the first character of rest ends a sentence or a line.
func endsSentence(rest string) bool {
	r, size := utf8.DecodeRuneInString(rest)
	switch r {
	case '\n', '。', '！', '？':
		return true
	case '.', '!', '?', '؟', '।':
		// Without a space these are part of a number or a URL.
		next, _ := utf8.DecodeRuneInString(rest[size:])
		return unicode.IsSpace(next)
	}
	return false
}

func isQuestion(sentence string) bool {
	last, _ := utf8.DecodeLastRuneInString(sentence)
	return last == '?' || last == '？' || last == '؟'
}

// TooLong reports whether q has more terms than a scan can rank by. Its rarest terms then stand
// for it: see NewCensus and Rarest.
func (q *Query) TooLong() bool { return len(q.terms) > TermsMax }

// Rarest returns the indexes of the TermsMax terms that count most in the results of a census, in
// ascending order. Terms that no message has come last.
func (q *Query) Rarest(census []*Result) []int {
	weights, _ := q.statistics(census)
	worth := make([]float64, len(q.terms))
	for _, r := range census {
		for i, having := range r.Having[:min(len(r.Having), len(worth))] {
			if having > 0 {
				worth[i] = weights[i]
			}
		}
	}
	order := make([]int, len(q.terms))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(x, y int) int {
		return cmp.Or(cmp.Compare(worth[y], worth[x]), cmp.Compare(q.terms[y].Weight, q.terms[x].Weight), cmp.Compare(y, x))
	})
	return slices.Sorted(slices.Values(order[:min(len(order), TermsMax)]))
}

// Narrow returns the query for those of the terms with these indexes that q has.
func (q *Query) Narrow(indexes []int) *Query {
	var terms []Term
	for _, i := range indexes {
		if i < len(q.terms) {
			terms = append(terms, q.terms[i])
		}
	}
	return NewQuery(terms)
}

// Terms returns the terms of q, for NewQuery on another node.
func (q *Query) Terms() []Term { return q.terms }

// String returns the terms of q as prose.
func (q *Query) String() string {
	var text strings.Builder
	for _, t := range q.terms {
		for i, w := range t.Words {
			if i > 0 && !isUnspaced(w) {
				text.WriteByte('_') // this makes an identifier of them
			}
			text.WriteString(w.Folded)
		}
		text.WriteByte(' ')
	}
	return text.String()
}
