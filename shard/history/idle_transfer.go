package history

import (
	"cmp"
	"errors"
	"fmt"
	"io"
)

// Records on their way to another replica, in the order of their Refs:
//
//	Ref | length u32 | the record's blocks, as stored
//
// A header of zeros ends the stream.
const recordHeader = RefBytes + 4

// idleTransfer reads each record when its turn comes, wherever it lies by then.
type idleTransfer struct {
	d       *Idle
	shard   uint32
	refs    Refs
	lengths []uint32
	room    rooms
	header  [recordHeader]byte
	pending [2][]byte // what is left of the header and of the blocks
	ended   bool
}

// Transfer returns the stream of these records, and its length. A record that becomes garbage
// before it is read may fail the stream; the receiver keeps what it has by then.
func (d *Idle) Transfer(shard uint32, refs Refs) (r io.Reader, size int64, err error) {
	t, files := &idleTransfer{d: d, shard: shard, refs: refs, lengths: make([]uint32, len(refs))}, d.list(shard)
	size = recordHeader
	for i, ref := range refs {
		if _, r := usableCopy(files, ref); r != nil {
			t.lengths[i] = r.length
		} else if stored, err := d.stored(shard, ref, &t.room); err == nil {
			t.lengths[i] = uint32(len(stored))
		} else {
			return nil, 0, err
		}
		size += recordHeader + int64(t.lengths[i])
	}
	return t, size, nil
}

// Read implements io.Reader.
func (t *idleTransfer) Read(p []byte) (n int, err error) {
	if len(t.pending[0])+len(t.pending[1]) == 0 {
		if err := t.next(); err != nil {
			return 0, err
		}
	}
	for i, b := range t.pending {
		copied := copy(p[n:], b)
		t.pending[i], n = b[copied:], n+copied
	}
	return n, nil
}

func (t *idleTransfer) next() error {
	if t.ended {
		return io.EOF
	}
	if t.ended = len(t.refs) == 0; t.ended {
		t.pending[0] = make([]byte, recordHeader)
		return nil
	}
	stored, err := t.d.stored(t.shard, t.refs[0], &t.room)
	if err != nil {
		return err
	}
	if len(stored) != int(t.lengths[0]) {
		return errors.New("a record was replaced during the transfer")
	}
	t.pending = [2][]byte{le.AppendUint32(t.refs[0].Append(t.header[:0]), t.lengths[0]), stored}
	t.refs, t.lengths = t.refs[1:], t.lengths[1:]
	return nil
}

// Receive adds the records of a stream to a shard, and reads exactly the stream. If that breaks,
// the records that arrived intact are kept, so that the next transfer can leave them out.
func (d *Idle) Receive(shard uint32, r io.Reader) error {
	w := d.Writer(shard)
	defer w.Abort()
	var stored []byte
	for last := (Ref{}); ; {
		var ref Ref
		var broken error
		if ref, stored, broken = readRecord(r, stored, last); broken != nil || len(stored) == 0 {
			return cmp.Or(w.Commit(), broken)
		}
		if err := w.addStored(stored); err != nil {
			return err
		}
		last = ref
	}
}

// readRecord reads and verifies the record that follows last. At the end stored is empty.
func readRecord(r io.Reader, room []byte, last Ref) (ref Ref, stored []byte, err error) {
	var header [recordHeader]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return ref, nil, fmt.Errorf("stream of idle contexts: %w", unexpected(err))
	}
	if header == [recordHeader]byte{} {
		return ref, nil, nil
	}
	ref, length := ParseRef(header[:]), le.Uint32(header[RefBytes:])
	if ref.Compare(last) <= 0 || length > 2*RecordMax {
		return ref, nil, errors.New("stream of idle contexts: a record is out of order or too long")
	}
	if stored, err = readBounded(r, room[:0], int(length)); err != nil {
		return ref, nil, fmt.Errorf("stream of idle contexts: %w", unexpected(err))
	}
	if problem := checkBlocks(ref, stored); problem != "" {
		return ref, nil, errors.New("stream of idle contexts: " + problem)
	}
	return ref, stored, nil
}
