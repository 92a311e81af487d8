package state

import (
	"math/bits"
	"slices"
	"sync"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// pairIndex finds the contexts of a shard by the pairs of their metadata. A word stands for one
// pair of one context: the pair's hash << 32 | the context's ordinal. Hashes collide, so whoever
// looks for a pair has to see whether the context really has it.
//
// run is sorted. What has changed since is in flips, unsorted: each word there takes the pair from
// the context if it had it before, and else gives it. So the two are merged without regard to the
// order of the flips, and a context that changes often leaves no rubbish.
type pairIndex struct {
	mu    sync.Mutex
	run   []uint64 // never written to
	flips []uint64 // appended to

	loading bool // writer only: flips are merged when all are there
}

const (
	pairBytes = 8
	// flipsLeast and flipsShare say when flips are merged into run: a search looks at all of them,
	// and merging copies run.
	flipsLeast = 128
	flipsShare = 64
)

// flip gives a context the pairs that it does not have and takes those that it has.
func (x *pairIndex) flip(ordinal uint32, pairs []uint32) {
	if len(pairs) == 0 {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, hash := range pairs {
		x.flips = append(x.flips, uint64(hash)<<32|uint64(ordinal))
	}
	if !x.loading && len(x.flips) >= max(flipsLeast, len(x.run)/flipsShare) {
		x.merge()
	}
}

// load calls f, which adds all contexts of a snapshot.
func (x *pairIndex) load(f func()) {
	x.loading = true
	f()
	x.loading = false
	x.mu.Lock()
	defer x.mu.Unlock()
	x.merge()
}

// merge makes run say what run and flips said. Searches may hold on to both.
func (x *pairIndex) merge() {
	flips := odd(slices.Clone(x.flips))
	out := make([]uint64, 0, len(x.run)+len(flips))
	run := x.run
	for _, w := range flips {
		i := 0
		for i < len(run) && run[i] < w {
			i++
		}
		out = append(out, run[:i]...)
		if i < len(run) && run[i] == w {
			i++
		} else {
			out = append(out, w)
		}
		run = run[i:]
	}
	x.run, x.flips = append(out, run...), nil
}

// odd sorts words and leaves one of each that is there an odd number of times.
func odd(words []uint64) []uint64 {
	sortWords(words)
	out := words[:0]
	for _, w := range words {
		if n := len(out); n > 0 && out[n-1] == w {
			out = out[:n-1]
		} else {
			out = append(out, w)
		}
	}
	return out
}

// pairMatch is the contexts of a shard that have a pair, or another one with its hash.
type pairMatch struct{ run, flips []uint64 }

// find fills m, whose memory it uses again. Any goroutine.
func (x *pairIndex) find(hash uint32, m *pairMatch) {
	x.mu.Lock()
	run, flips := x.run, x.flips
	x.mu.Unlock()
	from, to := uint64(hash)<<32, uint64(hash)<<32|(1<<32-1)
	i, _ := slices.BinarySearch(run, from)
	n, _ := slices.BinarySearch(run[i:], to) // no ordinal is that large
	m.run, m.flips = run[i:i+n], m.flips[:0]
	for _, w := range flips {
		if w>>32 == uint64(hash) {
			m.flips = append(m.flips, w)
		}
	}
	m.flips = odd(m.flips)
}

// len is about how many contexts there are.
func (m *pairMatch) len() int { return len(m.run) + len(m.flips) }

// has says whether the context is among them.
func (m *pairMatch) has(ordinal uint32) bool {
	is := func(w uint64, ordinal uint32) int { return int(int64(uint32(w)) - int64(ordinal)) }
	_, was := slices.BinarySearchFunc(m.run, ordinal, is)
	_, flipped := slices.BinarySearchFunc(m.flips, ordinal, is)
	return was != flipped
}

// each calls f for all of them.
func (m *pairMatch) each(f func(ordinal uint32)) {
	flips := m.flips
	for _, w := range m.run {
		for len(flips) > 0 && flips[0] < w {
			f(uint32(flips[0]))
			flips = flips[1:]
		}
		if len(flips) > 0 && flips[0] == w {
			flips = flips[1:]
			continue
		}
		f(uint32(w))
	}
	for _, w := range flips {
		f(uint32(w))
	}
}

// appendPairs appends the hashes of the pairs in metadata that a list can ask for, sorted, each
// once: those whose value is a string, a number, true or false.
func appendPairs(dst []uint32, metadata []byte) []uint32 {
	if len(metadata) == 0 {
		return dst
	}
	from := len(dst)
	var keyRoom, valueRoom [64]byte
	for p := jsonscan.Object(metadata, jsonscan.SkipSpace(metadata, 0)); p.Next(); {
		if value, ok := scalarText(valueRoom[:], p.Value()); ok {
			dst = append(dst, pairHash(jsonscan.Text(keyRoom[:], p.Key()), value))
		}
	}
	sortWords(dst[from:])
	return dst[:from+len(slices.Compact(dst[from:]))]
}

// radixLeast is the length from which a radix sort is faster than slices.Sort.
const radixLeast = 1024

// sortWords sorts in linear time, because the loop waits for it, and metadata may have a million keys.
func sortWords[W uint32 | uint64](words []W) {
	if len(words) < radixLeast {
		slices.Sort(words)
		return
	}
	// One pass for each byte. Their number is even, so the last one writes to words.
	from, to := words, make([]W, len(words))
	for shift := 0; ^W(0)>>shift != 0; shift += 8 {
		var next [256]int
		for _, w := range from {
			next[byte(w>>shift)]++
		}
		at := 0
		for digit, count := range next {
			next[digit] = at
			at += count
		}
		for _, w := range from {
			digit := byte(w >> shift)
			to[next[digit]] = w
			next[digit]++
		}
		from, to = to, from
	}
}

// scalarText is the text that a list asks for a value by: that of a string, and a number, true or
// false as they are written. room is used where there is something to unescape.
func scalarText(room, value []byte) (text []byte, ok bool) {
	if len(value) == 0 {
		return nil, false // the snapshot is damaged
	}
	switch value[0] {
	case '"':
		return jsonscan.Text(room, value), true
	case '{', '[', 'n':
		return nil, false
	}
	return value, true
}

// pairHash and appendPairs are part of snapshot version 3, whose stubs hold their results.
func pairHash(key, value []byte) uint32 {
	return uint32((bits.RotateLeft64(hash64(key), 29) ^ hash64(value)) * prime1 >> 32)
}

// difference returns what is in one of two sorted lists and not in both.
func difference(a, b []uint32) []uint32 {
	out := make([]uint32, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0] < b[0]:
			out, a = append(out, a[0]), a[1:]
		case a[0] > b[0]:
			out, b = append(out, b[0]), b[1:]
		default:
			a, b = a[1:], b[1:]
		}
	}
	return append(append(out, a...), b...)
}
