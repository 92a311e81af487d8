package history

import (
	"bytes"
	"errors"
	"io"
	"io/fs"

	"github.com/fastpaca/context-store/internal/planted"
)

const (
	// eraseChunk is how much is overwritten at a time.
	eraseChunk = 256 << 10
	// largeErasure is the garbage from which on Erase first removes the files that are mostly garbage. The shard takes
	// no snapshot meanwhile, and the photos of one chat can be gigabytes.
	largeErasure = 16 << 20
)

// Erase overwrites every record of a shard that is not live with zeros, durably. After a snapshot
// that follows a purge no live record has the purged text, so then no file has it, in whichever
// version of whichever context.
//
// This is the one write into a finished file. It needs no free space. A crash
// in the middle harms nothing, since only dead records change and nobody relies on those.
func (v *Verdict) Erase(confirm Confirm) error {
	if planted.On(planted.IdleNotErased) {
		return nil
	}
	if v.d.unreadable(v.shard) != nil && !v.complete {
		return ErrDamaged
	}
	if err := confirmDead(v.files, confirm); err != nil {
		return err
	}
	if v.unerasedBytes() > largeErasure {
		// What any other error leaves, such as a full disk, is overwritten.
		if _, _, err := v.Reclaim(confirm); SyncFailed(err) {
			return err
		}
	}
	for _, f := range v.files {
		if err := v.d.eraseDead(f.file, f.unerased()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return v.d.removeUnlisted(v.shard)
}

// unerasedBytes returns how much Erase would overwrite.
func (v *Verdict) unerasedBytes() (n int64) {
	for _, f := range v.files {
		for _, r := range f.unerased() {
			n += int64(r.length)
		}
	}
	return n
}

// eraseDead is Erase for one file.
func (d *Idle) eraseDead(f *idleFile, dead []*idleRecord) error {
	if len(dead) == 0 {
		return nil
	}
	longest := uint32(0)
	for _, r := range dead {
		r.state.Store(recordCorrupt) // from the first write on it is no copy
		longest = max(longest, min(r.length, eraseChunk))
	}
	file, err := d.store.opt.FS.Open(f.path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // synced, or failed already
	room, zeros := make([]byte, longest), make([]byte, longest)
	for _, r := range dead {
		for at := int64(r.offset); at < int64(r.end()); at += eraseChunk {
			// After a start it is not known what was erased before: reading is cheaper.
			chunk := room[:min(eraseChunk, int64(r.end())-at)]
			n, err := file.ReadAt(chunk, at)
			if err != nil && !errors.Is(err, io.EOF) {
				n, chunk[0] = len(chunk), 1 // unreadable, which writing often cures
			}
			if bytes.Equal(chunk[:n], zeros[:n]) {
				continue
			}
			if _, err := file.WriteAt(zeros[:n], at); err != nil {
				return err
			}
			d.erased.Add(uint64(n))
			if r.ref().IsPart() && at == int64(r.offset) {
				d.erasedParts.Add(1)
			}
		}
	}
	if err := file.Sync(); err != nil { // also without a write: a killed process may have made it
		return &syncError{err}
	}
	for _, r := range dead {
		r.state.Store(recordErased)
	}
	return nil
}
