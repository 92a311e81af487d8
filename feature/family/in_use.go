package family

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/shard/state"
)

// UseQuery asks which members of some families are in use: written since a cutoff, or getting a
// reply. A purge by age skips those families. Nodes exchange it as JSON.
//
// One list serves a whole page of matches. The marks of roots would not do: they are unknown for the
// oldest contexts, each of which would then need a list of its own.
type UseQuery struct {
	IDs      []string       `json:"ids"` // of contexts that a list has just found older than the cutoff
	CutoffMs int64          `json:"cutoff_ms"`
	After    *state.ListKey `json:"after"` // nil for the first page
}

// List returns the list of the contexts that are in use and share a root with q.IDs.
func (q UseQuery) List(isReplying func(id string, cutoffMs int64) bool) *state.ListQuery {
	roots := map[string]bool{}
	idle := map[string]bool{} // these need not be read again
	var first, end string
	for _, id := range q.IDs {
		root, _ := RootOf(id)
		roots[root] = true
		idle[id] = !isReplying(id, q.CutoffMs)
		first = min(cmp.Or(first, root), root)
		end = max(end, root+forkInfix+"\xff")
	}
	hasID := func(id []byte) bool {
		if idle[string(id)] {
			return false
		}
		if !bytes.Contains(id, []byte(forkInfix)) {
			return roots[string(id)]
		}
		root, _ := RootOf(string(id))
		return roots[root]
	}
	isInUse := func(v *state.View) bool { return !v.UnusedSince(q.CutoffMs) || isReplying(v.ID(), q.CutoffMs) }
	// After is exclusive, and an id without its last byte precedes it.
	start := &state.ListKey{ID: []byte(first[:max(len(first)-1, 0)])}
	return &state.ListQuery{
		Order: state.ByID, After: cmp.Or(q.After, start),
		Subset: &state.Subset{End: []byte(end), HasID: hasID, Has: isInUse},
	}
}

// WithoutFamiliesOf removes the contexts that are in a family with one of members. The id of a legacy
// fork does not name its family, so here it belongs to all that have its root.
func WithoutFamiliesOf(contexts, members []feature.Incarnation) []feature.Incarnation {
	families := map[family]bool{}
	roots, legacyRoots := map[string]bool{}, map[string]bool{}
	for _, c := range members {
		root, _ := RootOf(c.ID)
		roots[root] = true
		if _, isLegacy := lineageOf(c.ID); isLegacy {
			legacyRoots[root] = true
		} else {
			families[familyOf(c.ID, c.CreatedAt.UnixMilli())] = true
		}
	}
	return slices.DeleteFunc(contexts, func(c feature.Incarnation) bool {
		if l, isLegacy := lineageOf(c.ID); isLegacy {
			return roots[l.root]
		}
		own := familyOf(c.ID, c.CreatedAt.UnixMilli())
		return families[own] || legacyRoots[own.root]
	})
}
