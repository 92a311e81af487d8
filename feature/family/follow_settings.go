package family

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"slices"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// A family has one TTL and, apart from OwnFields, one set of metadata, because any field may name
// the owner.

// OwnFields are the metadata fields that the server has set for one member.
var OwnFields = []string{ForkMark, LinkedMark, reusedMark, FirstItemMark, core.ForkCopying, core.ForkedFrom, core.ForkedThrough}

// statelessID matches the ids that the gateway gives to the contexts of stateless clients.
var statelessID = regexp.MustCompile(`conv_[0-9a-f]{48}$`)

// KeptFields returns the OwnFields that stay when a client replaces the metadata of the context id,
// because purges and tokens depend on them. A fork that a client has made keeps none of a fork's.
func KeptFields(id string) []string {
	if feature.IsForkID(id) {
		return []string{ForkMark, LinkedMark, reusedMark, core.ForkedFrom, core.ForkedThrough}
	}
	if statelessID.MatchString(id) {
		return []string{FirstItemMark}
	}
	return nil
}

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
		source, err := f.store.Chat(id).Find(ctx, core.Plain)
		if source == nil {
			return err
		}
		self, relatives := relate(id, source, others)
		var stale []relative
		for _, c := range relatives {
			// A deleted member rejects writes, and Join sees to one that is being copied.
			writable := !c.Deleted() && !c.HasMark(core.ForkCopying)
			if writable && settingsFor(c.Info, source) != nil {
				stale = append(stale, c)
			}
		}
		found, err := applyToNew(ctx, self.family, stale, map[string]bool{}, func(ctx context.Context, member *core.Info) error {
			return copySettings(ctx, f.store, member, source)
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
func Join(ctx context.Context, store core.Store, id, sourceID string, createdMs int64) (*core.Info, error) {
	for range maxPasses {
		member, err := store.Chat(id).Find(ctx, core.Plain)
		if member == nil {
			return nil, err
		}
		source, err := store.Chat(sourceID).Find(ctx, core.Plain)
		if source == nil || source.CreatedAt.UnixMilli() != createdMs || source.Deleted() {
			return nil, err
		}
		if err := copySettings(ctx, store, member, source); !errors.Is(err, client.ErrConflict) {
			return source, err
		}
	}
	return nil, errFamilyBusy
}

// copySettings gives a member the settings of source, if they differ.
func copySettings(ctx context.Context, store core.Store, member, source *core.Info) error {
	settings := settingsFor(member, source)
	if settings == nil {
		return nil
	}
	return unlessMissing(store.Chat(member.ID).Configure(ctx, core.Settings{Fields: settings}, member.MetadataVersion))
}

// settingsFor returns the settings that a member gets from source, or nil if it has them.
func settingsFor(member, source *core.Info) jsonscan.Fields {
	isShared := func(f jsonscan.Field) bool { return !slices.Contains(OwnFields, f.Name) }
	own := slices.DeleteFunc(jsonscan.ParseFields(member.Metadata), isShared)
	metadata := append(jsonscan.ParseFields(source.Metadata).Without(OwnFields...), own...)
	have := map[string]any{"metadata": member.Metadata, "ttl_seconds": member.TTLSeconds}
	want := jsonscan.Marshal(map[string]any{"metadata": json.RawMessage(metadata.Encode()), "ttl_seconds": source.TTLSeconds})
	if message.Same(jsonscan.Marshal(have), want) {
		return nil
	}
	return jsonscan.ParseFields(want)
}
