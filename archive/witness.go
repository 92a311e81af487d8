package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"sync"
)

// witness is a note that one node rewrites after each of its deletions. An archive that has gone
// back to a time before the deletion has an older value, even if it has lost no message. The
// journal cannot show that, because it is written before the deletion.
type witness struct {
	notes Notebook
	key   string

	mu    sync.Mutex
	value []byte // as last written; nil: unknown
}

// renew writes a new value. It reports whether the archive may have gone back since the last one,
// which any failure leaves open.
func (w *witness) renew(ctx context.Context) (wentBack bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	wentBack, err = w.differs(ctx)
	next := []byte(rand.Text())
	if err == nil {
		err = w.notes.SetNote(ctx, w.key, next)
	}
	w.value = nil
	if errors.Is(err, ErrNoNotes) {
		return false, nil
	}
	if err != nil {
		return true, err
	}
	w.value = next
	return wentBack, nil
}

// check reports whether the archive has gone back. While it cannot be read, the answer is no.
func (w *witness) check(ctx context.Context) (wentBack bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	wentBack, _ = w.differs(ctx)
	if wentBack {
		w.value = nil
	}
	return wentBack
}

func (w *witness) differs(ctx context.Context) (bool, error) {
	if w.value == nil {
		return false, nil
	}
	stored, err := w.notes.Note(ctx, w.key)
	return err == nil && !bytes.Equal(stored, w.value), err
}
