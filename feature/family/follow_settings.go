package family

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// A family has one TTL and, apart from OwnFields, one set of metadata, because any field may name
// the owner.

// forkCopying is the metadata field of a fork that is not complete.
const forkCopying = "fork_copying"

// OwnFields are the metadata fields that the server has set for one member.
var OwnFields = []string{ForkMark, LinkedMark, reusedMark, forkCopying, "forked_from", "forked_through_seq"}

// spreadSettings gives the other members the metadata and the TTL of the context id.
func (f *Forks) spreadSettings(ctx context.Context, id, callerPrefix string) error {
	if !f.mayHaveFamily(id, callerPrefix) {
		return nil
	}
	for range maxPasses {
		others, err := listRelatives(ctx, f.store, id)
		if len(others) == 0 || err != nil {
			return err
		}
		// The source is read second, so that it is not older than what it replaces.
		source, err := Describe(ctx, f.store, id)
		if source == nil {
			return err
		}
		self, relatives := relate(id, source, others)
		var stale []relative
		for _, c := range relatives {
			// A deleted member rejects writes, and Join sees to one that is being copied.
			writable := c.Status != StatusDeleted && !hasMark(c.Info, forkCopying)
			if writable && settingsFor(c.Info, *source) != nil {
				stale = append(stale, c)
			}
		}
		found, err := applyToNew(ctx, self.family, stale, map[string]bool{}, func(ctx context.Context, member client.Info) error {
			return f.copySettings(ctx, member, *source)
		})
		// After a conflict, the next pass has the member's new version.
		if !found || err != nil && !errors.Is(err, client.ErrConflict) {
			return err
		}
	}
	return errFamilyBusy
}

// Join gives a new member the settings of the context that it was made from, since a change of the
// family may have missed it. It returns that source, or nil if it is deleted or is not the one that
// was created at createdMs.
func (f *Forks) Join(ctx context.Context, id, sourceID string, createdMs int64) (*client.Info, error) {
	for range maxPasses {
		member, err := Describe(ctx, f.store, id)
		if member == nil {
			return nil, err
		}
		source, err := Describe(ctx, f.store, sourceID)
		if source == nil || source.CreatedAt.UnixMilli() != createdMs || source.Status == StatusDeleted {
			return nil, err
		}
		if err := f.copySettings(ctx, *member, *source); !errors.Is(err, client.ErrConflict) {
			return source, err
		}
	}
	return nil, errFamilyBusy
}

// copySettings gives a member the settings of source, if they differ.
func (f *Forks) copySettings(ctx context.Context, member, source client.Info) error {
	body := settingsFor(member, source)
	if body == nil {
		return nil
	}
	return f.send(ctx, http.MethodPut, member.ID, "", body)
}

// settingsFor returns the body of the PUT that gives a member the settings of source, or nil if it
// has them.
func settingsFor(member, source client.Info) []byte {
	isShared := func(f jsonscan.Field) bool { return !slices.Contains(OwnFields, f.Name) }
	own := slices.DeleteFunc(jsonscan.ParseFields(member.Metadata), isShared)
	metadata := append(jsonscan.ParseFields(source.Metadata).Without(OwnFields...), own...)
	have := map[string]any{"metadata": member.Metadata, "ttl_seconds": member.TTLSeconds}
	want := map[string]any{"metadata": json.RawMessage(metadata.Encode()), "ttl_seconds": source.TTLSeconds}
	if message.Same(jsonscan.Marshal(have), jsonscan.Marshal(want)) {
		return nil
	}
	// With a precondition, the PUT does not create a member that was purged meanwhile.
	want["if_metadata_version"] = member.MetadataVersion
	return jsonscan.Marshal(want)
}
