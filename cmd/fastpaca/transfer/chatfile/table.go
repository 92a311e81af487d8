package chatfile

import (
	"errors"
	"slices"
)

// table collects messages that come one by one, in any order. Their text waits in a spool; memory
// holds a row for each, and a group for each conversation.
type table struct {
	texts  spool
	groups []*group
	byKey  map[groupKey]*group
}

// groupKey identifies a conversation: by its id, or else by the JSON array or row that it is.
type groupKey struct {
	id    string
	array int
}

// row adds a message to the table. array is the ordinal of the JSON array that it is in.
func (r *reader) row(at Position, array int, o object, from origin) error {
	p, err := r.parseRow(at, o, from)
	if errors.As(err, &ambiguityError{}) {
		return at.Wrap(err)
	}
	if err != nil {
		return r.problem(at, err)
	}
	t := &r.rows
	key := groupKey{id: p.conversation}
	switch {
	case key.id != "":
	case r.isExchange(o) && !r.opt.Single:
		key.array = len(t.groups) // nothing says that two such rows belong together
	default:
		key.array = array
	}
	if len(t.groups) > 0 && (t.groups[0].id == "") != (key.id == "") {
		return at.Wrap(ambiguous("only some rows have a conversation id; add the others, or ignore the ids with --column conversation="))
	}
	g := t.byKey[key]
	if g == nil {
		g = &group{id: key.id, listed: !p.tabular()}
		t.byKey[key] = g
		t.groups = append(t.groups, g)
	}
	if err := t.texts.add(&p.row, p.text); err != nil {
		return err
	}
	if g.id == "" {
		if len(g.rows) == 0 {
			g.identity = r.tableIdentity(o)
		}
		if err := r.addIdentity(&t.texts, p, o); err != nil {
			return err
		}
	}
	if err := r.addToGroup(g, p); err != nil {
		return at.Wrap(err)
	}
	return nil
}

// emitTable hands out the conversations in the order of their first rows, after checking them all.
func (r *reader) emitTable() error {
	t := &r.rows
	if len(t.groups) == 0 {
		return nil
	}
	// JSON has no header, so only now is it known that a chosen column does not exist.
	var used object
	for _, c := range r.summary.Columns {
		used = append(used, field{name: c.Name})
	}
	if err := r.checkChosen(used); err != nil && r.summary.Format != formatCSV {
		return err
	}
	first := t.groups[0].rows[0].at
	hasContent := r.summary.Deleted > 0
	var use linkUse
	for _, g := range t.groups {
		use.note(g)
	}
	for _, g := range t.groups {
		if err := r.arrange(g, use); err != nil {
			return err
		}
		hasContent = hasContent || slices.ContainsFunc(g.rows, func(r row) bool { return r.readable })
	}
	if !hasContent {
		return first.Wrap(errUnreadable)
	}
	for _, g := range t.groups {
		if err := r.emitGroup(g); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) emitGroup(g *group) error {
	if len(g.rows) == 0 {
		return nil // all are deleted or empty
	}
	c := &Conversation{At: g.rows[0].at, ID: g.id}
	if g.unreadable() {
		return r.problem(c.At, errUnreadable)
	}
	r.setMetadata(c, g.metadata)
	return g.deliver(r.h, c, &r.rows.texts)
}
