package backup

import (
	"slices"

	"github.com/fastpaca/context-store/shard/state"
)

// A pack stays as long as any context uses it, with all that it holds of other contexts. So after a
// purge, the next backup uses no pack that has ever had a part of that context, and the text goes with
// the last backup from before the purge. Expiries are too frequent for that, and wait for packAge.

// retirePurged retires the packs of the contexts in which a client has purged something.
func (s *shardJob) retirePurged(later state.LaterPurges) {
	for _, e := range s.base.entries {
		if _, requested := later.Find(e.ID); !requested {
			continue
		}
		for _, name := range e.packs() {
			s.retired[name] = true
		}
	}
}

// ageVanished is for the contexts that are gone without a receipt, as after a purge during this backup.
// It makes their packs count as old, so that the next backup retires them.
func (s *shardJob) ageVanished(later state.LaterPurges) {
	for place, e := range s.base.entries {
		if s.next.entries[place] != nil {
			continue
		}
		if found, _ := later.Find(e.ID); found {
			continue
		}
		for _, name := range e.packs() {
			aged := pack{Size: s.base.packs[name].Size}
			s.base.packs[name] = aged
			s.delta.Packs[name] = aged
		}
	}
}

// earlierPacks returns entry.Earlier for the entry that follows old, which may be nil.
func (s *shardJob) earlierPacks(old *entry) []string {
	if old == nil {
		return nil
	}
	isUnused := func(name string) bool {
		retired, used := s.retired[name]
		return retired || !used
	}
	return slices.DeleteFunc(old.packs(), isUnused)
}

// packs returns the packs that may hold a part of the context, in use or not.
func (e *entry) packs() []string {
	names := slices.Clone(e.Earlier)
	e.frames(func(f *frame) { names = append(names, f.Pack) })
	slices.Sort(names)
	return slices.Compact(names)
}
