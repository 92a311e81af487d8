package turn

import (
	"bytes"
	"hash/maphash"
	"sync"
	"unsafe"
)

// printSlots is the number of fingerprints that a node caches, in 56 bytes each.
const printSlots = 1 << 18

// Prints caches fingerprints, so that a resent history is hashed in each turn but parsed only once.
// It holds no text. The zero value is ready for use by any goroutine.
type Prints struct {
	mu    sync.Mutex
	slots []printSlot // an entry replaces any other that has its slot
}

type printSlot struct {
	key   uint64
	print Print
}

var seed = maphash.MakeSeed()

var fingerprinters = sync.Pool{New: func() any { return new(fingerprinter) }}

// Key returns the key under which a caller keeps the fingerprint of the message that v names.
func Key[T comparable](v T) uint64 { return maphash.Comparable(seed, v) }

// Fingerprint returns the fingerprint of a message. It equals that of a client's copy, which lacks the
// record of the turn, so a purge can find copies by it.
func Fingerprint(json []byte) Print { return fingerprint(json).withoutRecord() }

func (p Print) withoutRecord() Print {
	p.recorded, p.stopped, p.hides, p.filtered = false, false, false, false
	p.edited = false
	return p
}

func fingerprint(json []byte) Print {
	f := fingerprinters.Get().(*fingerprinter)
	defer fingerprinters.Put(f)
	return f.of(json)
}

// FingerprintQuestion is Fingerprint, and also returns the text of a message that is neither blank,
// a reply nor a tool step.
func FingerprintQuestion(json []byte) (print Print, question []byte) {
	f := fingerprinters.Get().(*fingerprinter)
	defer fingerprinters.Put(f)
	print = f.of(json).withoutRecord()
	if !print.asks() {
		return print, nil
	}
	return print, bytes.Clone(bytes.TrimSpace(f.text))
}

// Of is Fingerprint with the cache.
func (p *Prints) Of(json []byte) Print { return p.ofKeyed(KeyOfBytes(json), json) }

// ofKeyed is Of for a caller that has the KeyOfBytes.
func (p *Prints) ofKeyed(key uint64, json []byte) Print {
	print, ok := p.Get(key)
	if !ok {
		print = fingerprint(json)
		p.Put(key, print)
	}
	return print
}

// OfAll is Of for a list.
func (p *Prints) OfAll(messages [][]byte) []Print {
	prints := make([]Print, len(messages))
	for i, json := range messages {
		prints[i] = p.Of(json)
	}
	return prints
}

// KeyOfBytes is Key for bytes. It hashes them in one call, which is several times faster than maphash.Bytes.
func KeyOfBytes(json []byte) uint64 { return Key(unsafe.String(unsafe.SliceData(json), len(json))) }

// Get returns what Put has stored, if it is still there.
func (p *Prints) Get(key uint64) (print Print, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.slots == nil || p.slots[key%printSlots].key != key {
		return Print{}, false
	}
	return p.slots[key%printSlots].print, true
}

// Put stores a fingerprint.
func (p *Prints) Put(key uint64, print Print) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.slots == nil {
		p.slots = make([]printSlot, printSlots)
	}
	p.slots[key%printSlots] = printSlot{key, print}
}

// IsBlank reports whether the fingerprint says nothing about the text of its message.
func (p Print) IsBlank() bool { return p.hash == 0 }

// IsErased reports whether the message is the placeholder of a purged one, which is blank.
func (p Print) IsErased() bool { return p.erased }

// IsReply reports whether the model has written the message, and it is not blank.
func (p Print) IsReply() bool { return p.reply }

// IsPrompt reports whether the message is a system message, which is blank.
func (p Print) IsPrompt() bool { return p.hash == 0 && p.arguments != 0 }

// asks reports whether the message is a question: neither blank, a reply nor a tool step.
func (p Print) asks() bool { return p.hash != 0 && !p.reply && !p.step }

// Chain returns a hash of a list of messages, given that of the list without this last one. It
// differs between processes.
func (p Print) Chain(before uint64) uint64 {
	if p.hash == 0 {
		return before
	}
	return Key([2]uint64{before, p.hash})
}
