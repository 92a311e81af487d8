package backup

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// inStandby reports whether the store was in standby. Only a promoted store reports its own clock
// as the time of its mark (Server.info), in every release that has backups.
func (i *Info) inStandby() bool { return i.Mark.Ms != i.NowMs }

// continueSeries checks that the store may add a backup to the location, and gives m an id after
// all others. It returns the root of the newest backup that has an intact one, or nil.
func (j *job) continueSeries(ctx context.Context, info *Info, m *Manifest) (*root, error) {
	ids, err := j.IDs(ctx)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	if newest := ids[len(ids)-1]; m.ID <= newest { // a clock was set back
		at, _ := time.Parse(idLayout, newest)
		m.ID = at.Add(time.Millisecond).Format(idLayout)
	}
	base, err := j.newestRoot(ctx, ids, info.StoreID)
	if err != nil {
		return nil, err
	}
	// The copy of a restore drill has the id of its original, and often its scheduled jobs, too.
	if info.inStandby() && !j.AllowStandby {
		return nil, fmt.Errorf("the store is in standby, so it may lack writes that the backups in %s have: "+
			"promote it, use another directory or prefix, or add --allow-standby to make its backup the newest there", j.location)
	}
	return base, nil
}

// newestRoot passes over corrupt backups, which must not keep new ones from being made.
func (j *job) newestRoot(ctx context.Context, ids []string, storeID string) (*root, error) {
	for _, id := range slices.Backward(ids) {
		last, err := j.Manifest(ctx, id)
		if IsCorrupt(err) {
			continue
		} else if err != nil {
			return nil, err
		}
		// Otherwise the nightly job of a store that started empty would delete the real backups.
		if last.StoreID != storeID {
			return nil, fmt.Errorf("%s holds backups of store %s, and this is store %s: use another directory or prefix",
				j.location, last.StoreID, storeID)
		}
		top, err := j.Repository.root(ctx, last)
		if !IsCorrupt(err) {
			return top, err
		}
	}
	return nil, nil
}
