package chatfile

import (
	"cmp"
	"slices"
)

// A parent column may hold the previous message, the question of a reply, or the first message of
// a thread. Only the first makes a tree, whose other branches can be left out.

// linkUse says how a file uses its parents.
type linkUse struct {
	// questions says that some question has a parent.
	questions bool
	// chains says that the parent of some question has a parent, too. That rules out threads.
	chains bool
}

// note adds what the rows of g show.
func (u *linkUse) note(g *group) {
	if !slices.ContainsFunc(g.rows, func(r row) bool { return r.parent != 0 }) {
		return
	}
	parents := g.parentIndexes()
	for i, r := range g.rows {
		if r.speaker != speakerUser || r.parent == 0 {
			continue
		}
		u.questions = true
		parent := parents[i]
		if parent >= 0 && parents[parent] >= 0 && parents[parent] != parent {
			u.chains = true
		}
	}
}

// linkWords are parts of the names of unknown columns that may hold the id of another message.
var linkWords = []string{"parent", "replyto", "previousmessage", "previousid"}

// noteLink makes a column such as "reply_to" the parent of p. It can only confirm a sequence.
func (g *group) noteLink(f field, name string, p *parsedRow) (isLink bool) {
	id, err := identifier(f)
	isOtherColumn := g.linkColumn != "" && g.linkColumn != f.name
	if err != nil || id == "" || p.parent != 0 || isOtherColumn || !containsAny(name, linkWords) {
		return false
	}
	g.linkColumn = f.name
	p.parent = hashID(id)
	return true
}

// arrangeLinked is arrange for rows with parents.
func (r *reader) arrangeLinked(g *group, use linkUse) error {
	isTree := g.linkColumn == "" && (g.isTree || g.leaf != 0 || r.chosen(meansParent))
	rootsAreVersions := isTree && (use.questions || g.leaf != 0)
	if !rootsAreVersions && r.keepSequence(g, use) {
		return nil
	}
	if g.linkColumn != "" {
		return g.branchError(g.linkColumn)
	}
	all := *g
	if err := r.keepBranch(g, use.questions || g.leaf != 0); err != nil {
		return err
	}
	if isTree || len(g.rows) == all.messages() || use.chains && all.forksAreVersions() {
		return nil
	}
	return all.branchError(g.parentColumn)
}

func (g *group) branchError(column string) error {
	return g.rows[0].at.Wrap(ambiguous("%q may link branches or threads; if it is the id of the previous message, keep only the "+
		"newest branch with --column parent=%s, or import all rows with --column parent=", column, column))
}

// forksAreVersions reports whether g has one root, and the messages with the same parent have the
// same speaker, as regenerated replies and edited questions do.
func (g *group) forksAreVersions() bool {
	parents := g.parentIndexes()
	inner := g.ancestors(parents)
	speakers := map[int]speaker{} // by the index of the parent
	roots := 0
	for i, r := range g.rows {
		if parents[i] < 0 && (inner[i] || !r.omitted()) {
			roots++
		}
		if r.omitted() {
			continue
		}
		sibling, hasSibling := speakers[parents[i]]
		if hasSibling && sibling != r.speaker {
			return false
		}
		speakers[parents[i]] = r.speaker
	}
	return roots == 1
}

// keepSequence sorts g like rows without parents, provided that the parents agree with that order
// and leave no message aside. It reports whether they do.
func (r *reader) keepSequence(g *group, use linkUse) bool {
	sorted := *g
	sorted.rows = slices.Clone(g.rows)
	tied := r.summary.Tied
	err := r.arrangeUnlinked(&sorted)
	questions, isSequence := g.checkSequence(sorted.rows)
	// Where questions usually have parents, a second one without may be an edit of the first.
	isKept := err == nil && isSequence && (questions < 2 || !use.chains)
	if !isKept || questions < 2 {
		r.summary.Tied = tied // the parents decide
	}
	if isKept {
		g.rows = sorted.rows
	}
	return isKept
}

// checkSequence reports whether each of the sorted messages of g continues the one before, and
// counts the questions without a parent.
func (g *group) checkSequence(sorted []row) (questions int, isSequence bool) {
	parents := g.parentIndexes()
	index := make(map[int64]int, len(sorted)) // by the offset of the message
	for i, r := range g.rows {
		if !r.omitted() {
			index[r.offset] = i
		}
	}
	nearest := g.nearestMessages(parents)
	isThread := len(sorted) > 1 && !slices.ContainsFunc(sorted[1:], func(r row) bool { return r.parent != sorted[1].parent })
	for n, r := range sorted {
		i := index[r.offset]
		if nearest[i] < 0 && r.speaker == speakerUser {
			questions++
		}
		if n == 0 {
			if nearest[i] >= 0 && nearest[i] != i {
				return 0, false
			}
			continue
		}
		previous := sorted[n-1]
		isSibling := r.parent == previous.parent
		var continues bool
		switch {
		case parents[i] < 0:
			// A value such as 0 stands for no parent. Any other unknown id may hide a branch.
			continues = r.parent == 0 || r.parent == cmp.Or(sorted[0].parent, hashID("0"))
		case nearest[i] == index[previous.offset]:
			continues = true
		case !isSibling:
			continues = nearest[i] < 0 // its question is deleted
		case r.speaker == speakerTool:
			continues = true // the results of parallel calls
		case r.speaker != previous.speaker:
			// The steps of a reply may all name its question, and a thread its first message.
			continues = r.speaker != speakerUser || isThread
		}
		if !continues {
			return 0, false
		}
	}
	return questions, true
}

// nearestMessages returns the index of each row's nearest ancestor that is not omitted, or -1.
func (g *group) nearestMessages(parents []int) []int {
	nearest := slices.Clone(parents)
	for i := range nearest {
		var path []int
		at := i
		for nearest[at] >= 0 && g.rows[nearest[at]].omitted() {
			path = append(path, at)
			next := nearest[at]
			nearest[at] = -1 // ends a cycle
			at = next
		}
		for _, step := range path {
			nearest[step] = nearest[at]
		}
	}
	return nearest
}
