package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/shard/state"
)

// listed is what lists have of a context from a log entry on.
type listed struct {
	index         uint64
	there         bool
	deleted       bool
	user          string
	born, updated int64
}

// list notes what the command at index has made of it.
func (c *modelContext) list(index uint64) {
	now := listed{index, c.created(), c.deleted, c.user, c.born, c.updated}
	c.listed = append(c.listed, now)
}

// listedAt returns what a replica has to list that has applied the log up to an index.
func (c *modelContext) listedAt(applied uint64) (now listed) {
	for i := len(c.listed) - 1; i >= 0; i-- {
		if c.listed[i].index <= applied {
			return c.listed[i]
		}
	}
	return now
}

// checkList asks a replica of a shard for one of the lists that clients ask for, page by page, and
// compares it with the model.
func (w *World) checkList(m *machine, group uint32) error {
	q := state.ListQuery{Limit: 1 + w.rng.IntN(3), MaxBytes: 1 << 20}
	q.Order, q.Status, q.Descending = state.ListOrder(w.rng.IntN(3)), state.ListStatus(w.rng.IntN(3)), w.rng.IntN(2) == 0
	user := ""
	if w.rng.IntN(2) == 0 {
		user = fmt.Sprint("u", w.rng.IntN(users))
		q.Pairs = []state.Pair{{Name: []byte("user"), Value: []byte(user)}}
	}
	var want []string
	applied := m.node.Applied(group)
	for _, ctx := range w.model.contexts {
		l := ctx.listedAt(applied)
		if ctx.shard != group || !l.there || user != "" && l.user != user ||
			q.Status == state.ActiveOnly && l.deleted || q.Status == state.TombstonedOnly && !l.deleted {
			continue
		}
		key := fmt.Sprintf("%s|", ctx.id)
		switch q.Order {
		case state.ByUpdated:
			key = fmt.Sprintf("%d|%s", l.updated, ctx.id)
		case state.ByCreated:
			key = fmt.Sprintf("%d|%s", l.born, ctx.id)
		}
		want = append(want, key)
	}
	var got []string
	for {
		page, ok, err := m.node.SearchReplica(group, &q)
		if err != nil || !ok {
			return err
		}
		for _, item := range page.Items {
			id := between(item.JSON, `{"id":"`, `"`)
			if isUnusual(id) {
				continue // the model does not know it
			}
			key := id + "|"
			if q.Order != state.ByID {
				key = fmt.Sprintf("%d|%s", item.Key.Ms, id)
			}
			got = append(got, key)
		}
		if !page.More {
			break
		}
		through := page.Through
		q.After = &through
	}
	w.count.Lists++
	// Of contexts with the same time the order is that of their creation.
	ordered := slices.IsSortedFunc(got, func(a, b string) int {
		a, _, _ = strings.Cut(a, "|")
		b, _, _ = strings.Cut(b, "|")
		if q.Descending {
			a, b = b, a
		}
		return strings.Compare(a, b)
	})
	list := slices.Clone(got)
	slices.Sort(list)
	slices.Sort(want)
	if !ordered || !slices.Equal(list, want) {
		return fmt.Errorf("shard %d at entry %d lists %v, where %v must be: %+v of user %q", group, applied, got, want, q, user)
	}
	return nil
}

// between returns what stands between two texts.
func between(b []byte, before, after string) string {
	_, rest, _ := strings.Cut(string(b), before)
	text, _, _ := strings.Cut(rest, after)
	return text
}
