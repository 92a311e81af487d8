package archive

import (
	"context"
	"errors"
)

// Notebook is a Store that keeps small named values beside the messages. They record what an
// outdated copy of the store needs to know: the mark of the copy that is current, the purges, and
// the revoked tokens. Releases that do not know notes ignore them.
type Notebook interface {
	// Note returns a value, or nil if there is none.
	Note(ctx context.Context, key string) ([]byte, error)
	// SetNote stores a value durably.
	SetNote(ctx context.Context, key string, value []byte) error
	// SwapNote is SetNote, provided that the note has the value old; nil: that there is none.
	SwapNote(ctx context.Context, key string, old, value []byte) (swapped bool, err error)
	// Notes calls f for the notes with from <= key < to, in the order of their keys.
	Notes(ctx context.Context, from, to string, f func(key string, value []byte) error) error
	// DropNotes deletes the notes with from <= key < to.
	DropNotes(ctx context.Context, from, to string) error
}

// ErrNoNotes says that an archive cannot keep notes: its tables were created by hand, without the
// one for notes.
var ErrNoNotes = errors.New("the archive has no table fastpaca_notes that this role may use: " +
	"apply archive/pg/migrations/optional/notes.sql, and grant SELECT, INSERT, UPDATE, DELETE on it")

// Listed is a context of which an archive has messages.
type Listed struct {
	Name string // as in Row
	Last uint64 // seq of its newest row
	// The rest is known only if the archive has a table of contexts.
	Metadata   []byte
	Deleted    bool
	CreatedMs  int64
	TTLSeconds uint64
}

// Recoverable is a Store from which a cluster can recover what it has lost. Postgres and S3 are.
type Recoverable interface {
	Purger
	Notebook
	// Owner returns the id of the store that the archive belongs to, or "". It changes nothing.
	Owner(ctx context.Context) (string, error)
	// List calls f for every context, in an order of its own. f may change the archive. after is
	// empty, or a name from an earlier call, after which this one resumes.
	List(ctx context.Context, after string, f func(c *Listed) error) error
}
