package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/shard/state"
)

// SinceLive returns a Purger for nodes of several versions over one to which the older of them
// write. They know contexts by their ids alone, and can purge nothing. So a birth counts from the
// entry on that raised its shard to state.RulesLive, which only newer nodes follow. liveSince
// returns the index of that entry, 0 before.
func SinceLive(s Purger, liveSince func(group uint32) uint64) Purger {
	return sinceLive{s, liveSince}
}

type sinceLive struct {
	Purger
	liveSince func(group uint32) uint64
}

// name returns the name under which the store knows a context.
func (s sinceLive) name(context string) string {
	id, born := Birth(context)
	if since := s.liveSince(state.Of([]byte(id))); born == 0 || since != 0 && born >= since {
		return context
	}
	return id
}

func (s sinceLive) Put(ctx context.Context, rows []Row, after ...Tip) (inserted int, err error) {
	named, after := slices.Clone(rows), slices.Clone(after)
	for i := range named {
		named[i].Context = s.name(named[i].Context)
	}
	for i := range after {
		after[i].Context = s.name(after[i].Context)
	}
	inserted, err = s.Purger.Put(ctx, named, after...)
	rename := func(name *string) {
		if i := slices.IndexFunc(rows, func(r Row) bool { return s.name(r.Context) == *name }); i >= 0 {
			*name = rows[i].Context
		}
	}
	var conflict *ConflictError
	var refused *RowError
	if errors.As(err, &conflict) {
		rename(&conflict.Context)
	} else if errors.As(err, &refused) {
		rename(&refused.Context)
	}
	return inserted, err
}

func (s sinceLive) Read(ctx context.Context, name string, from, to uint64, page Page, yield func(*Row) error) error {
	return s.Purger.Read(ctx, s.name(name), from, to, page, yield)
}

func (s sinceLive) Newest(ctx context.Context, tips []Tip) error {
	named := slices.Clone(tips)
	for i := range named {
		named[i].Context = s.name(named[i].Context)
	}
	if err := s.Purger.Newest(ctx, named); err != nil {
		return err
	}
	for i := range named {
		tips[i].Seq = named[i].Seq
	}
	return nil
}

func (s sinceLive) PurgeAll(ctx context.Context, purges ...Purge) error {
	named := slices.Clone(purges)
	for i, x := range purges {
		if err := s.live(x.ID); err != nil {
			return err
		}
		_, named[i].Born = Birth(s.name(Named(x.ID, x.Born)))
	}
	return s.Purger.PurgeAll(ctx, named...)
}

// live returns an error while older nodes may write to the store.
func (s sinceLive) live(id string) error {
	if s.liveSince(state.Of([]byte(id))) == 0 {
		return fmt.Errorf("%w for purges: finish the upgrade of all nodes first", ErrNotReady)
	}
	return nil
}

// Prepare implements preparer.
func (s sinceLive) Prepare(ctx context.Context) error {
	p, ok := s.Purger.(preparer)
	if !ok || s.liveSince(0) == 0 {
		return nil
	}
	return p.Prepare(ctx)
}
