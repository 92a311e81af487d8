package core

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/fastpaca/context-store/client"
)

// MaxListPage is the largest page of a list.
const MaxListPage = 1000

// Filter selects the contexts of a list. Its zero value selects all, the most recently updated first.
type Filter struct {
	Metadata      map[string]string
	Prefix        string
	Status        string // "active" or "tombstoned"
	UpdatedBefore time.Time

	Order    string // such as "id" or "-updated_at"
	PageSize uint64
	Cursor   string
}

// ListPage returns one page of a list, and the cursor of the next one or "".
func (s Store) ListPage(ctx context.Context, f Filter) (page []*Info, next string, err error) {
	t := target("/v1/contexts").text("prefix", f.Prefix).text("status", f.Status)
	for _, name := range slices.Sorted(maps.Keys(f.Metadata)) {
		t = t.with("metadata["+name+"]", f.Metadata[name]) // without an empty value, the list would be wider
	}
	if !f.UpdatedBefore.IsZero() {
		t = t.text("updated_before", f.UpdatedBefore.UTC().Format(time.RFC3339Nano))
	}
	fields, err := s.getFields(ctx, t.text("order", f.Order).number("limit", f.PageSize).text("cursor", f.Cursor))
	if err != nil {
		return nil, "", err
	}
	for _, text := range elementsOf(fields.Get("contexts")) {
		info, err := parseInfo(text, nil)
		if err != nil {
			return nil, "", err
		}
		page = append(page, info)
	}
	return page, fields.Text("next_cursor"), nil
}

// List yields the contexts of all pages. An error is its last element.
func (s Store) List(ctx context.Context, f Filter) iter.Seq2[*Info, error] {
	return func(yield func(*Info, error) bool) {
		for rest := f; ; {
			page, next, err := s.ListPage(ctx, rest)
			if !yieldPage(yield, page, err) || next == "" {
				return
			}
			rest.Cursor = next
		}
	}
}

// yieldPage yields the elements of a page, or its error. It reports whether the iteration goes on.
func yieldPage[T any](yield func(T, error) bool, page []T, err error) bool {
	if err != nil {
		var none T
		yield(none, err)
		return false
	}
	for _, element := range page {
		if !yield(element, nil) {
			return false
		}
	}
	return true
}

// Search is a search of the active contexts. Its fields are the parameters of GET /v1/search.
type Search struct {
	Query, Context    string
	After, Before     string
	Limit, PerContext int
	Cursor            string
}

// Search returns the best hits.
func (s Store) Search(ctx context.Context, q Search) (client.SearchResult, error) {
	t := target("/v1/search").with("q", q.Query).text("status", "active").text("context", q.Context)
	t = t.text("after", q.After).text("before", q.Before).text("cursor", q.Cursor)
	// A negative number is sent too, so that the store's error says what is allowed.
	if q.Limit != 0 {
		t = t.with("limit", strconv.Itoa(q.Limit))
	}
	if q.PerContext != 0 {
		t = t.with("per_context", strconv.Itoa(q.PerContext))
	}
	return decode[client.SearchResult](s.get(ctx, t))
}
