package ring

import (
	"cmp"
	"slices"
)

// Union returns the seqs of both lists, whose ranges ascend, as the fewest ranges.
func Union(a, b []Range) []Range {
	// The copy is for a context, which may keep a short union of many ranges for good.
	return slices.Clone(Merge(slices.Concat(a, b)))
}

// Merge returns the seqs of list as the fewest ranges, which ascend. It overwrites list.
func Merge(list []Range) []Range {
	slices.SortFunc(list, func(x, y Range) int { return cmp.Compare(x.From, y.From) })
	all := list[:0]
	for _, r := range list {
		if n := len(all); n > 0 && r.From <= all[n-1].To+1 {
			all[n-1].To = max(all[n-1].To, r.To)
		} else {
			all = append(all, r)
		}
	}
	return all
}

// Without returns the seqs of list that are not in gone.
func Without(list, gone []Range) []Range { return AppendWithout(nil, list, gone) }

// AppendWithout appends the result of Without to left, which shares no memory with the other lists.
func AppendWithout(left, list, gone []Range) []Range {
	for _, r := range list {
		i, _ := slices.BinarySearchFunc(gone, r.From, func(g Range, seq uint64) int { return cmp.Compare(g.To, seq) })
		for ; i < len(gone) && gone[i].From <= r.To; i++ {
			if gone[i].From > r.From {
				left = append(left, Range{r.From, gone[i].From - 1})
			}
			r.From = gone[i].To + 1
		}
		if r.From <= r.To {
			left = append(left, r)
		}
	}
	return left
}

// Overlap says whether one of the ranges, which ascend, has a seq of those from .. to.
func Overlap(list []Range, from, to uint64) bool {
	i, _ := slices.BinarySearchFunc(list, from, func(r Range, seq uint64) int { return cmp.Compare(r.To, seq) })
	return i < len(list) && list[i].From <= to
}

// Ascending says whether each range has a seq, and lies behind the one before.
func Ascending(list []Range) bool {
	before := uint64(0)
	for _, r := range list {
		if r.From <= before || r.To < r.From {
			return false
		}
		before = r.To
	}
	return true
}
