package family

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/store/turn/record"
)

// foldWait bounds the time in which Fold begins reads of messages.
const foldWait = 2 * time.Second

// Fold returns one member of each family among contexts, in their order. A root may have expired or
// be on another page. Only a family with several branches among contexts costs reads from the store.
func Fold(ctx context.Context, store core.Store, contexts []*core.Info) []*core.Info {
	ctx, cancel := context.WithTimeout(ctx, foldWait)
	defer cancel()

	families := groupByFamily(contexts)
	chosen := make([]*core.Info, len(families))
	var workers errgroup.Group
	workers.SetLimit(followWorkers)
	for i, members := range families {
		members = preferBranches(members)
		if len(members) == 1 {
			chosen[i] = members[0]
			continue
		}
		workers.Go(func() error {
			chosen[i] = lastWritten(ctx, store, members)
			return nil
		})
	}
	workers.Wait() // none of them fails

	isChosen := make(map[*core.Info]bool, len(chosen))
	for _, c := range chosen {
		isChosen[c] = true
	}
	return slices.DeleteFunc(slices.Clone(contexts), func(c *core.Info) bool { return !isChosen[c] })
}

func groupByFamily(contexts []*core.Info) (families [][]*core.Info) {
	byRoot := map[string][]*core.Info{}
	for _, c := range contexts {
		root, _ := RootOf(c.ID)
		byRoot[root] = append(byRoot[root], c)
	}
	byFamily := map[family][]*core.Info{}
	for _, relatives := range byRoot {
		for _, r := range withFamilies(relatives) {
			byFamily[r.family] = append(byFamily[r.family], r.Info)
		}
	}
	for _, members := range byFamily {
		families = append(families, members)
	}
	return families
}

// preferBranches leaves out side requests, unless there is nothing else. The request for a title is
// often newer than the turn that it names.
func preferBranches(members []*core.Info) []*core.Info {
	branches := slices.DeleteFunc(slices.Clone(members), func(c *core.Info) bool { return record.IsSideRequest(c.Metadata) })
	if len(branches) == 0 {
		return members
	}
	return branches
}

// lastWritten returns the member with the newest message. LastMessageAt alone would mislead: in
// contexts from 0.12 it may be the time of a rename, which updates the whole family. It sorts members.
func lastWritten(ctx context.Context, store core.Store, members []*core.Info) *core.Info {
	slices.SortStableFunc(members, func(a, b *core.Info) int { return b.LastMessageAt.Compare(a.LastMessageAt) })
	best := members[0]
	var newest time.Time
	for _, c := range members {
		// No message is newer than LastMessageAt, so one read usually decides.
		if !c.LastMessageAt.After(newest) {
			break
		}
		written, err := writtenAt(ctx, store, c)
		// A member that is unreadable, or was just purged, must not fail the whole list.
		if err == nil && written.After(newest) {
			best, newest = c, written
		}
	}
	return best
}

// writtenAt returns the time of a context's last message, or of its creation if it has none.
func writtenAt(ctx context.Context, store core.Store, c *core.Info) (at time.Time, err error) {
	page, err := store.Chat(c.ID).Page(ctx, core.Range{View: core.LiveSteps, Last: 1})
	if len(page.Messages) == 0 {
		return c.CreatedAt, err
	}
	err = at.UnmarshalJSON(page.Messages[0].Fields().Get("inserted_at"))
	if at.After(c.LastMessageAt) {
		at = c.LastMessageAt // it has replaced an older message, as a rating does
	}
	return at, err
}
