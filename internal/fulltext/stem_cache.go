package fulltext

import (
	"hash/maphash"
	"sync/atomic"
)

// Every query meets the same words, and stemming them is slow. So the process remembers the class of
// each word: a few bits of the hash of its English stem. A query then stems only the words that
// are in the class of one of its own.

const (
	stemClasses = 1 << 12
	// classSlots take 512 KiB, and hold the common words of several languages.
	classSlots = 1 << 16
)

var (
	// wordClasses has the hashes of words, with the class in place of the lowest bits. It holds no
	// text, so a purge need not clear it. A word displaces the one in its slot.
	wordClasses [classSlots]atomic.Uint64
	classSeed   = maphash.MakeSeed()
)

func classOfStem(stem string) uint64 { return maphash.String(classSeed, stem) % stemClasses }

// classOfWord returns the class of the stem of a folded word.
func classOfWord(word []byte) uint64 {
	hash := maphash.Bytes(classSeed, word)
	tag := hash - hash%stemClasses
	slot := &wordClasses[hash%classSlots]
	entry := slot.Load()
	if entry-entry%stemClasses != tag {
		entry = tag + classOfStem(stem(string(word)))
		slot.Store(entry)
	}
	return entry % stemClasses
}

// classSet has a bit for each class.
type classSet [stemClasses / 64]uint64

func (s *classSet) add(class uint64) { s[class/64] |= 1 << (class % 64) }

func (s *classSet) has(class uint64) bool { return s[class/64]>>(class%64)&1 != 0 }
