package chatfile

import "slices"

// hasParents reports whether the rows form a tree. One value in all rows, such as 0, links nothing.
func (g *group) hasParents() bool {
	return slices.ContainsFunc(g.rows, func(r row) bool { return r.parent != g.rows[0].parent })
}

// parentIndexes returns the index of each row's parent, and -1 for a root.
func (g *group) parentIndexes() []int {
	byID := make(map[uint64]int, len(g.rows))
	for _, n := range []int{1, 0} { // the first id wins
		for i, r := range g.rows {
			byID[r.ids[n]] = i + 1
		}
	}
	delete(byID, 0)
	parents := make([]int, len(g.rows))
	for i, r := range g.rows {
		parents[i] = byID[r.parent] - 1
	}
	return parents
}

// ancestors reports for each row whether a message descends from it.
func (g *group) ancestors(parents []int) []bool {
	inner := make([]bool, len(g.rows))
	for i, r := range g.rows {
		for p := parents[i]; !r.omitted() && p >= 0 && !inner[p]; p = parents[p] {
			inner[p] = true
		}
	}
	return inner
}

const parentAdvice = "name the id that it refers to with --column id=NAME, or import all rows with --column parent="

// checkRoots returns an error unless the rows are one tree. Several roots are versions of the first
// question, provided that the file links other questions to what precedes them.
func (g *group) checkRoots(parents []int, inner []bool, linked bool) error {
	var first *row
	for i := range g.rows {
		root := &g.rows[i]
		if parents[i] >= 0 || root.omitted() && !inner[i] {
			continue
		}
		if first == nil {
			first = root
			continue
		}
		isQuestion := func(r *row) bool { return r.speaker == speakerUser || r.omitted() }
		if !linked || root.parent != first.parent || !isQuestion(root) || !isQuestion(first) {
			return root.at.Wrap(ambiguous("the parent of this message is not in its conversation, so its branch is not clear; %s", parentAdvice))
		}
	}
	return nil
}

// lastLeaf returns the index of the message that ends the conversation, and -1 if there is none:
// the one that the file names, or else the newest that has no descendant. The rows are sorted.
func (g *group) lastLeaf(inner []bool, k sortKeys, inOrder bool) (int, error) {
	named := slices.IndexFunc(g.rows, func(r row) bool { return r.ids[0] == g.leaf })
	if g.leaf != 0 && named >= 0 {
		return named, nil
	}
	last := -1
	for i, r := range slices.Backward(g.rows) {
		switch {
		case r.omitted() || inner[i]:
		case last < 0:
			last = i
		case !inOrder && k.compare(r, g.rows[last]) == 0:
			return 0, r.at.Wrap(ambiguous("two branches end at the same time; name a column that tells the newer one with --column order=NAME"))
		}
	}
	return last, nil
}

// keepBranch reduces the rows to the branch that was continued last, in the order of their links.
func (r *reader) keepBranch(g *group, linked bool) error {
	k := keysOf(g.rows)
	k.order = k.order && (r.chosen(meansOrder) || !k.time) // a position is the depth, not the age
	inOrder := k.sortRows(g.rows)
	parents := g.parentIndexes()
	inner := g.ancestors(parents)
	if err := g.checkRoots(parents, inner, linked); err != nil {
		return err
	}
	leaf, err := g.lastLeaf(inner, k, inOrder)
	if err != nil {
		return err
	}
	var path []int
	for i := leaf; i >= 0 && len(path) <= len(g.rows); i = parents[i] {
		path = append(path, i)
	}
	messages := 0
	results := map[int][]int{} // by the index of the call
	for i, row := range g.rows {
		if !row.omitted() {
			messages++
		}
		if row.speaker == speakerTool {
			results[parents[i]] = append(results[parents[i]], i)
		}
	}
	if len(path) > len(g.rows) || leaf < 0 && messages > 0 {
		return g.rows[0].at.Wrap(ambiguous("the parents of the messages form a cycle; %s", parentAdvice))
	}
	var branch []row
	taken := make([]bool, len(g.rows))
	for _, step := range slices.Backward(path) {
		// The results of parallel calls are siblings, but no alternatives.
		for _, i := range append([]int{step}, results[step]...) {
			if !taken[i] && !g.rows[i].omitted() {
				taken[i] = true
				branch = append(branch, g.rows[i])
			}
		}
	}
	r.summary.Branches += messages - len(branch)
	g.rows = branch
	return g.checkRepeats()
}
