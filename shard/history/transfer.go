package history

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/fastpaca/context-store/internal/pace"
	"github.com/fastpaca/context-store/ring"
)

// A shard's history on its way to another replica, version 1: every stored block with its length (u32) before it, in
// the order of their keys, and a length of 0 at the end. Blocks have their own checksums.
//
// The sender leaves out blocks that the receiver's Inventory covers. The receiver adds a generation
// for every receiveBytes, so a transfer that breaks resumes there.

// receiveBytes is the size of the files that a transfer makes.
const receiveBytes = 16 << 20

// storedMax bounds a block in a stream.
const storedMax = maxRaw + blockHeader + 255

// Transfer is the history of a shard as a stream. It holds the files until Close.
type Transfer struct {
	files []*file
	it    *iterator
	shard uint32
	size  int64
	room  []byte // one block with its length
	buf   []byte // what of room is not read yet
	ended bool
}

// Transfer begins to read the history of shard, without the blocks that have covers; nil covers
// none. What is written from now on may be missing from the stream. After Close it is ErrClosed,
// and not an empty stream: a replica would believe that.
func (s *Store) Transfer(shard uint32, have *Inventory) (*Transfer, error) {
	t, err := s.retainAll(shard)
	if err != nil || have == nil {
		return t, err
	}
	t.it.skip = have
	err = t.eachBlock(func(e *entry) {
		if have.covers(e) {
			t.size -= 4 + int64(e.length)
		}
	})
	if err != nil {
		_ = t.Close()
		return nil, err
	}
	return t, nil
}

// eachBlock calls f with the index entry of every block.
func (t *Transfer) eachBlock(f func(e *entry)) error {
	for _, h := range t.files {
		for sc := (scan{h: h}); !sc.done; {
			if err := sc.advance(); err != nil {
				return t.it.s.hurt(t.shard, err)
			}
			if !sc.done {
				f(&sc.it.e)
			}
		}
	}
	return nil
}

// retainAll returns a Transfer of all files of shard.
func (s *Store) retainAll(shard uint32) (*Transfer, error) {
	sf := &s.shards[shard]
	sf.mu.RLock()
	defer sf.mu.RUnlock()
	if sf.closed {
		return nil, ErrClosed
	}
	if sf.damage != nil {
		return nil, sf.damage // what is missing would be missing there
	}
	t := &Transfer{files: slices.Clone(sf.files), size: 4, shard: shard}
	for _, h := range t.files {
		h.retain()
		if h.foot.blocks > 0 {
			t.size += int64(h.top[0].offset) - headerBytes + 4*int64(h.foot.blocks)
		}
	}
	t.it = s.iterate(t.files, nil)
	return t, nil
}

// PaceWith makes Read work in steps.
func (t *Transfer) PaceWith(steps pace.Stepper) { t.it.r.steps = steps }

// Size is the length of the whole stream in bytes.
func (t *Transfer) Size() int64 { return t.size }

// Read implements io.Reader.
func (t *Transfer) Read(p []byte) (n int, err error) {
	if len(t.buf) == 0 {
		if t.ended {
			return 0, io.EOF
		}
		b, stored, err := t.it.next()
		if err != nil {
			return 0, t.it.s.hurt(t.shard, err)
		}
		if b == nil {
			t.ended, stored = true, nil
		}
		t.room = append(le.AppendUint32(t.room[:0], uint32(len(stored))), stored...)
		t.buf = t.room
	}
	n = copy(p, t.buf)
	t.buf = t.buf[n:]
	return n, nil
}

// Close lets go of the files.
func (t *Transfer) Close() error {
	for _, h := range t.files {
		h.release()
	}
	t.files = nil
	return nil
}

// Receive adds a stream that a Transfer gave to the history of shard. When it returns nil all of it
// is durable; otherwise only the files that were complete are kept. It reads exactly the stream.
// What is purged is left out: the sender may not have erased it yet.
func (s *Store) Receive(shard uint32, r io.Reader, purged *Purged) error {
	var newest key
	for {
		w, err := s.Writer(shard)
		if err != nil {
			return err
		}
		err = s.receive(w, r, purged, &newest)
		more := errors.Is(err, errFileFull)
		if err != nil && !more || w.w.foot.blocks == 0 && w.w.build.empty() {
			w.Abort()
			return err
		}
		if err := w.Commit(); err != nil || !more {
			return err
		}
	}
}

var errFileFull = errors.New("history: the stream continues in the next file")

// receive writes blocks to w until the stream ends, or with errFileFull until w has receiveBytes.
func (s *Store) receive(w *Writer, r io.Reader, purged *Purged, newest *key) error {
	in := inserter{w: w.w}
	var stored, raw []byte
	var head [4]byte
	for w.w.size() < receiveBytes {
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return fmt.Errorf("history stream: %w", unexpected(err))
		}
		n := le.Uint32(head[:])
		if n == 0 {
			return nil
		}
		if n < blockHeader || n > storedMax {
			return fmt.Errorf("history stream: a block of %d bytes", n)
		}
		var err error
		if stored, err = readBounded(r, stored[:0], int(n)); err != nil {
			return fmt.Errorf("history stream: %w", unexpected(err))
		}
		blk, room, problem := parseBlock(stored, raw, s.dec, nil)
		raw = room
		if problem != "" {
			return fmt.Errorf("history stream: %s", problem)
		}
		k := key{string(blk.id), blk.first}
		if k.less(*newest) {
			return fmt.Errorf("history stream: %q seq %d comes after seq %d of %q", k.id, k.first, newest.first, newest.id)
		}
		*newest = k
		if purged.context(k.id) {
			continue
		}
		have, err := w.has(&blk)
		if err != nil {
			return err
		}
		if !have {
			b := &blk
			if seqs := purged.messages(k.id); ring.Overlap(seqs, b.first, b.last()) {
				b = purged.erased(b, seqs)
			}
			if err := in.block(b, stored); err != nil {
				return err
			}
		}
	}
	return errFileFull
}

// has reports whether the shard holds all messages of b. The writer's lock keeps its files as they are, but for Close.
func (w *Writer) has(b *block) (bool, error) {
	r := w.s.rooms.Get().(*rooms)
	defer w.s.rooms.Put(r)
	w.sf.mu.RLock()
	defer w.sf.mu.RUnlock()
	if w.sf.closed {
		return false, ErrClosed
	}
	for seq := b.first; seq <= b.last(); {
		e, h, err := w.s.find(w.sf, string(b.id), seq, r)
		if h == nil || err != nil {
			return false, err
		}
		seq = e.last() + 1
	}
	return true, nil
}

// readBounded reads n bytes, growing dst as they come: a length that lies does not cost its memory.
func readBounded(r io.Reader, dst []byte, n int) ([]byte, error) {
	for len(dst) < n {
		step := min(n-len(dst), 1<<20)
		dst = slices.Grow(dst, step)
		at := len(dst)
		dst = dst[:at+step]
		if _, err := io.ReadFull(r, dst[at:]); err != nil {
			return dst, err
		}
	}
	return dst, nil
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
