package chatfile

import "slices"

// claudeCodeEntry is a line of a Claude Code session. One without a message may link two others.
type claudeCodeEntry struct {
	row
	typed  bool // it is a prompt that the user has typed between two runs
	queued bool // the same during a step

	command bool // it is typed, and a command or its output
	notice  bool // the program has written it in the user's name
	local   bool // it is one of those two, and the model has not replied; see withLocalCommands
}

// beginsBranch reports whether e replaces its earlier siblings.
func (e *claudeCodeEntry) beginsBranch() bool { return e.typed && !e.local }

// claudeCodeLog has the entries of one session.
type claudeCodeLog []claudeCodeEntry

// links returns the index of the parent that each entry names, and -1 if the log lacks it.
func (l claudeCodeLog) links() []int {
	byID := make(map[uint64]int, len(l))
	for i, e := range l {
		byID[e.ids[0]] = i + 1
	}
	delete(byID, 0)
	parents := make([]int, len(l))
	for i, e := range l {
		parents[i] = byID[e.parent] - 1
	}
	return parents
}

// parentsFirst returns a copy in which an entry that was logged before its parent, such as a result
// before its call, follows that parent. The others keep their order.
func (l claudeCodeLog) parentsFirst() claudeCodeLog {
	parents := l.links()
	cut := cutCycles(parents)
	sorted := make(claudeCodeLog, 0, len(l))
	placed := make([]bool, len(l))
	waiting := map[int][]int{} // by the index of the parent
	for i, parent := range parents {
		if parent >= 0 && !placed[parent] {
			waiting[parent] = append(waiting[parent], i)
			continue
		}
		// Breadth first, so that the results of parallel calls precede the reply to one of them.
		for queue := []int{i}; len(queue) > 0; queue = queue[1:] {
			next := queue[0]
			e := l[next]
			if cut[next] {
				e.parent = 0
			}
			sorted = append(sorted, e)
			placed[next] = true
			queue = append(queue, waiting[next]...)
		}
	}
	return sorted
}

// cutCycles removes the parent of the first entry of each cycle, and returns those entries.
func cutCycles(parents []int) map[int]bool {
	cut := map[int]bool{}
	walks := make([]int, len(parents)) // for each entry, the number of the walk that has reached it
	for start := range parents {
		walk := start + 1
		end := start
		for end >= 0 && walks[end] == 0 {
			walks[end] = walk
			end = parents[end]
		}
		if end < 0 || walks[end] != walk {
			continue
		}
		first := end
		for i := parents[end]; i != end; i = parents[i] {
			first = min(first, i)
		}
		parents[first] = -1
		cut[first] = true
	}
	return cut
}

// withoutQueued returns a copy as the releases up to 0.7.0 have read it.
func (l claudeCodeLog) withoutQueued() claudeCodeLog {
	l = slices.Clone(l)
	for i := range l {
		if l[i].queued {
			l[i].size = 0
		}
	}
	return l
}

// lastBranch returns the messages that the user has not rewound, and the number of the others.
// Parallel calls and their results are siblings, too, so only a typed prompt begins a branch.
func (l claudeCodeLog) lastBranch() (branch []row, dropped int) {
	parents := l.links()
	for i, e := range l {
		rewindsAll := e.parent == 0 && e.beginsBranch() && l[0].typed
		if parents[i] < 0 && !rewindsAll {
			parents[i] = i - 1 // the chain has a gap
		}
	}
	leaf := len(l) - 1
	for leaf > 0 && (l[leaf].omitted() || l[leaf].local) {
		leaf--
	}
	kept := make([]bool, len(l))
	for i := leaf; i >= 0 && !kept[i]; i = parents[i] {
		kept[i] = true
	}
	for i, e := range l {
		kept[i] = kept[i] || !e.beginsBranch() && parents[i] >= 0 && kept[parents[i]]
		switch {
		case e.omitted():
		case kept[i]:
			branch = append(branch, e.row)
		default:
			dropped++
		}
	}
	return branch, dropped
}
