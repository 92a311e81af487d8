package message

import (
	"encoding/base64"
	"encoding/binary"
	"strconv"
	"sync"

	"github.com/zeebo/xxh3"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// A window id lets a caller that holds a window request only the end of the next one. The id holds
// checksums of a few prefixes of the messages, exactly as they were sent:
//
//	base64url( version u8 | messages uvarint | per checkpoint, longest first: checksum u64 )
//
// The next window keeps the longest prefix whose checksum is still the same. Nothing but bytes is
// compared, so an id needs no state on the server, and no cut, edit, purge, restore or other build
// can make it keep a message that has changed. It grants nothing, so it needs no signature.
//
// The checksum is XXH3, which is not cryptographic: an author who crafts two messages with one
// checksum, and replaces one by the other, can make a reader keep the first.

const windowIDVersion = 1

// checkpoints are the distances of the prefixes in an id from the end of its window. Most changes
// are near the end: a merged message, a moved cache breakpoint, a regenerated reply. Doubling the
// distance resends at most twice the messages after the first change.
var checkpoints = [...]int{0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 512}

// windowIDBytes is the size of the longest id before base64.
const windowIDBytes = 1 + binary.MaxVarintLen32 + 8*len(checkpoints)

// Delta compares a window with the one that a caller holds. Add each message in order, then call
// Kept and AppendFields.
type Delta struct {
	// held is the number of messages that the caller holds, and heldSums are the checksums at its
	// checkpoints.
	held     int
	heldSums [len(checkpoints)]uint64
	// sums[i] is the checksum of the first i messages of the new window.
	sums []uint64
	// starts are the offsets of the messages in a window that is written in full first.
	starts []int
}

var deltas = sync.Pool{New: func() any { return new(Delta) }}

// NewDelta returns a Delta for a caller that holds the window with this id. An empty or malformed
// id stands for an empty window. Call Release after use.
func NewDelta(id []byte) *Delta {
	d := deltas.Get().(*Delta)
	d.sums = append(d.sums[:0], 0)
	d.held, d.starts = 0, d.starts[:0]
	d.readID(id)
	return d
}

// Release ends the use of d.
func (d *Delta) Release() {
	if cap(d.sums) <= retainListed {
		deltas.Put(d)
	}
}

// readID sets held and heldSums, unless the id is malformed.
func (d *Delta) readID(id []byte) {
	var raw [windowIDBytes]byte
	if base64.RawURLEncoding.DecodedLen(len(id)) > len(raw) {
		return
	}
	size, err := base64.RawURLEncoding.Strict().Decode(raw[:], id)
	if err != nil || size == 0 || raw[0] != windowIDVersion {
		return
	}
	held, width := binary.Uvarint(raw[1:size])
	if width <= 0 || held >= 1<<31 {
		return
	}
	rest := raw[1+width : size]
	count := countCheckpoints(int(held))
	if len(rest) != 8*count {
		return
	}
	for i := range count {
		d.heldSums[i] = binary.LittleEndian.Uint64(rest[8*i:])
	}
	d.held = int(held)
}

// countCheckpoints returns how many checkpoints a window of so many messages has.
func countCheckpoints(messages int) (n int) {
	for n < len(checkpoints) && checkpoints[n] < messages {
		n++
	}
	return n
}

// MarkBrief says that the caller gets the messages without their turn records. The id then matches only
// other such windows. Call it before Add.
func (d *Delta) MarkBrief() { d.sums[0] = 1 }

// Add adds the next message of the window.
func (d *Delta) Add(json []byte) { d.addChecksum(xxh3.Hash(json)) }

func (d *Delta) addChecksum(sum uint64) {
	var pair [16]byte
	binary.LittleEndian.PutUint64(pair[:], d.sums[len(d.sums)-1])
	binary.LittleEndian.PutUint64(pair[8:], sum)
	d.sums = append(d.sums, xxh3.Hash(pair[:]))
}

// Kept returns how many messages at the start of the window the caller holds already.
func (d *Delta) Kept() int {
	for i := range countCheckpoints(d.held) {
		length := d.held - checkpoints[i]
		if length < len(d.sums) && d.sums[length] == d.heldSums[i] {
			return length
		}
	}
	return 0
}

// AppendFields appends the fields "kept" and "window_id", each with a comma before it.
func (d *Delta) AppendFields(dst []byte) []byte {
	messages := len(d.sums) - 1
	var room [windowIDBytes]byte
	raw := append(room[:0], windowIDVersion)
	raw = binary.AppendUvarint(raw, uint64(messages))
	for _, distance := range checkpoints[:countCheckpoints(messages)] {
		raw = binary.LittleEndian.AppendUint64(raw, d.sums[messages-distance])
	}
	dst = append(dst, `,"kept":`...)
	dst = strconv.AppendInt(dst, int64(d.Kept()), 10)
	dst = append(dst, `,"window_id":"`...)
	dst = base64.RawURLEncoding.AppendEncode(dst, raw)
	return append(dst, '"')
}

// Trim adds the messages of a finished window, and removes the kept ones from it in place. The
// window is the JSON object at dst[start:], which may lack its closing brace.
func (d *Delta) Trim(dst []byte, start int) []byte {
	fields := jsonscan.ValidObject(dst, start)
	for fields.Next() && !jsonscan.Equal(fields.Key(), "messages") {
	}
	end := fields.Start() + len("[")
	for list := fields.Array(); list.Next(); {
		d.beginMessage(list.Start())
		end = list.Start() + len(list.Value())
	}
	return append(d.removeKept(dst[:end]), dst[end:]...)
}

// beginMessage notes the offset at which the next message is being written. d may be nil.
func (d *Delta) beginMessage(offset int) {
	if d != nil {
		d.starts = append(d.starts, offset)
	}
}

// removeKept adds the messages that were begun, and removes the kept ones in place. dst ends with
// the last message, and has a comma after each other one. d may be nil.
func (d *Delta) removeKept(dst []byte) []byte {
	if d == nil || len(d.starts) == 0 {
		return dst
	}
	for i, start := range d.starts {
		end := len(dst)
		if i+1 < len(d.starts) {
			end = d.starts[i+1] - len(",")
		}
		d.Add(dst[start:end])
	}
	first, kept := d.starts[0], d.Kept()
	if kept == len(d.starts) {
		return dst[:first]
	}
	return append(dst[:first], dst[d.starts[kept]:]...)
}
