package family

import (
	"regexp"

	"github.com/fastpaca/context-store/feature/core"
)

// An earlier release gave its forks ids without the creation time of the root:
//
//	ROOT~fork-PARENT-OWN-COPIED
//
// OWN is random, and PARENT is the OWN of the fork's source, or 0 for the root. Clients hold these
// ids, also inside response ids, so such a legacy fork is never renamed. Its family is inferred: it
// is the newest one whose root was created before the fork's oldest ancestor.

var legacyForkPattern = regexp.MustCompile(`^(.+)` + forkInfix + `(0|[0-9a-f]{12})-([0-9a-f]{12})-[0-9]{1,13}$`)

// unknownRootMs is the createdMs of the legacy forks whose root is gone and has left no time in the
// id of another fork. All such forks of one root id are one family.
const unknownRootMs = 0

// lineage is the content of a legacy fork's id.
type lineage struct {
	root, parent, own string
}

func lineageOf(id string) (l lineage, isLegacy bool) {
	m := legacyForkPattern.FindStringSubmatch(id)
	if m == nil {
		return l, false
	}
	return lineage{root: m[1], parent: m[2], own: m[3]}, true
}

// withFamilies returns the contexts, which have the same root id, each with its family.
func withFamilies(contexts []*core.Info) []relative {
	all := make([]relative, len(contexts))
	rootTimes := map[int64]bool{}
	legacy := map[string]*core.Info{} // by OWN
	for i, c := range contexts {
		all[i].Info = c
		l, isLegacy := lineageOf(c.ID)
		if isLegacy {
			legacy[l.own] = c
			continue
		}
		all[i].family = familyOf(c.ID, c.CreatedAt.UnixMilli())
		rootTimes[all[i].family.createdMs] = true
	}
	for i, c := range contexts {
		l, isLegacy := lineageOf(c.ID)
		if !isLegacy {
			continue
		}
		// The fork's own time would mislead: it may have been copied from an older fork after
		// another context took the id of the root.
		ancestor := oldestAncestor(c, legacy)
		own := family{root: l.root, createdMs: unknownRootMs}
		for createdMs := range rootTimes {
			if createdMs <= ancestor.CreatedAt.UnixMilli() {
				own.createdMs = max(own.createdMs, createdMs)
			}
		}
		all[i].family = own
		all[i].branch = ancestor.ID
	}
	return all
}

// oldestAncestor follows the sources of a legacy fork for as long as they are among forks.
func oldestAncestor(fork *core.Info, forks map[string]*core.Info) *core.Info {
	for range len(forks) { // a client can make up ids that form a cycle
		l, _ := lineageOf(fork.ID)
		source, exists := forks[l.parent]
		if !exists {
			break
		}
		fork = source
	}
	return fork
}

// familyOfMissingLegacyFork returns the family of the forks that were copied from one that is gone.
// Without such a fork, nothing tells which root the id belonged to, and it names no family.
func familyOfMissingLegacyFork(gone lineage, relatives []relative) family {
	for _, r := range relatives {
		l, _ := lineageOf(r.ID)
		if l.parent == gone.own {
			return r.family
		}
	}
	return family{root: gone.root, createdMs: noRootMs}
}
