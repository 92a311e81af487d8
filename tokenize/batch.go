package tokenize

import "encoding/binary"

// batchSize is the number of pieces that are looked up together.
const batchSize = 32

// batch collects the keys of short pieces. A server counts a few kilobytes between other work, so
// most lookups miss the processor's caches. One by one each would wait for memory; together their
// waits overlap.
type batch struct {
	keys [batchSize]shortPlace
	n    uint
}

// add adds a key, and reports whether the batch is full.
func (b *batch) add(lo, hi uint64) (full bool) {
	b.keys[b.n%batchSize] = shortPlace{lo, hi}
	b.n++
	return b.n == batchSize
}

// flush empties the batch and returns the tokens of its pieces.
func (e *bpe) flush(b *batch) (tokens int) {
	// No branch in these two loops depends on what they load.
	cold := uint(0)
	for _, k := range b.keys[:b.n] {
		b.keys[cold%batchSize] = k
		if !e.hot.has(k.lo, k.hi) {
			cold++
		}
	}
	var first [batchSize]uint64
	for i, k := range b.keys[:cold] {
		first[i] = e.pieces.firstWord(k.lo, k.hi)
	}
	tokens, b.n = int(b.n-cold), 0
	for i, k := range b.keys[:cold] {
		if first[i] != 0 && e.pieces.hasShort(k.lo, k.hi) {
			e.hot.put(k.lo, k.hi)
			tokens++
		} else {
			tokens += e.mergedTokens(k.lo, k.hi)
		}
	}
	return tokens
}

// mergedTokens is the number of tokens of the short piece with this key, which is not a token.
func (e *bpe) mergedTokens(lo, hi uint64) int {
	if n := e.merged.get(lo, hi); n != 0 {
		return n
	}
	var piece [16]byte
	binary.LittleEndian.PutUint64(piece[:], lo)
	binary.LittleEndian.PutUint64(piece[8:], hi)
	n := e.pairs.mergeShort(piece[:hi>>56])
	e.merged.put(lo, hi, n)
	return n
}
