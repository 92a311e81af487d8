package standby

import (
	"time"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/internal/forkid"
)

// families has the creation times that the ids of the gateway's forks state for their roots. An archive
// in S3 has no other record of them, and Postgres lacks those of its last seconds. The purge of a root
// with another time would miss its forks.
type families struct {
	// journalMs and nowMs bound the period whose purges and expiries are known.
	journalMs, nowMs int64
	newest           map[string]int64 // by the id of the root
}

func newFamilies(journalMs int64, now time.Time) *families {
	return &families{journalMs: journalMs, nowMs: now.Add(journalMargin).UnixMilli(), newest: map[string]int64{}}
}

// note reads the id of a context, and reports whether that is a fork.
func (f *families) note(c *archive.Listed) bool {
	root, createdMs, isFork := forkid.Parse(archive.ContextID(c.Name))
	if isFork && createdMs <= f.nowMs {
		f.newest[root] = max(f.newest[root], createdMs)
	}
	return isFork
}

// createdMs returns the creation time for a recreated context, whose oldest row has the time first. It is
// after the purges of the id, so that replaying them again leaves the context alone.
func (f *families) createdMs(c *archive.Listed, first int64, purges journal) int64 {
	earliest := purges.lastPurge() + 1
	if c.CreatedMs != 0 {
		return max(c.CreatedMs, earliest)
	}
	// Forks can outlive their root, whose id may then go to another user. Before the journal begins,
	// only a first message of about the same time rules that out.
	stated := f.newest[archive.ContextID(c.Name)]
	isCertain := stated >= f.journalMs || first-stated <= journalMargin.Milliseconds()
	if stated >= earliest && isCertain {
		return stated
	}
	return max(first, earliest)
}

// metadataOf returns the metadata for a recreated context. A fork gets its mark back, because a node
// without a provider looks for forks only once it has found one with that.
func metadataOf(c *archive.Listed) []byte {
	_, _, isFork := forkid.Parse(archive.ContextID(c.Name))
	if isFork && c.Metadata == nil {
		return []byte(`{"` + forkid.Mark + `":true}`)
	}
	return c.Metadata
}
