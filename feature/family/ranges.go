package family

import (
	"slices"
	"strings"

	"github.com/fastpaca/context-store/feature"
)

// ListAfter returns one page of a list in the order of ids. The page has all contexts from after,
// exclusive, to through. through is empty on the last page.
type ListAfter func(after string) (page []feature.Incarnation, through string, err error)

// maxID is the length of the longest context id, in bytes.
const maxID = 255

// FindByRoot returns the contexts of a list that share a root with one of contexts. It skips the
// parts of the list that can have none, so it does not read a long list once for each page of a purge.
func FindByRoot(contexts []feature.Incarnation, list ListAfter) (found []feature.Incarnation, _ error) {
	type idRange struct{ first, last string }
	var ranges []idRange
	roots := map[string]bool{}
	for _, c := range contexts {
		root, _ := RootOf(c.ID)
		if !roots[root] {
			roots[root] = true
			// Other ids can lie between the two: chat-1, chat-10, chat-1~fork-...
			ranges = append(ranges, idRange{root, root}, idRange{root + forkInfix, root + forkInfix + "\xff"})
		}
	}
	slices.SortFunc(ranges, func(a, b idRange) int { return strings.Compare(a.first, b.first) })
	listed := "" // the list is read up to this id
	for _, r := range ranges {
		before := r.first[:min(len(r.first)-1, maxID)] // a prefix of an id precedes it
		for listed < r.last {
			page, through, err := list(max(listed, before))
			if err != nil {
				return nil, err
			}
			for _, c := range page {
				if root, _ := RootOf(c.ID); roots[root] {
					found = append(found, c)
				}
			}
			if through == "" {
				return found, nil
			}
			listed = through
		}
	}
	return found, nil
}
