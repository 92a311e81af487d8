package purge

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
)

const (
	// previewIDs bounds the ids in the response to a dry run without "all_ids".
	previewIDs = 1000
	// pagedIDs is the number of ids from which a response with "all_ids" starts no further page.
	pagedIDs = 10_000
)

// Preview is the response to a dry run.
type Preview struct {
	DryRun  bool     `json:"dry_run"`
	Count   int      `json:"count"` // of all that would go
	IDs     []string `json:"ids"`
	Partial bool     `json:"partial"` // the list goes on, so Count is a lower bound
	// RelatedIDs would go only as members of a match's family.
	RelatedIDs []string `json:"related_ids,omitempty"`
	NextCursor string   `json:"next_cursor,omitempty"`
}

// Preview lists what Run would erase.
func (j *Job) Preview(ctx context.Context) (*Preview, error) {
	if j.contextID != "" {
		return j.previewOne(ctx)
	}
	p := &Preview{DryRun: true, IDs: []string{}}
	related := map[string]bool{}
	for cursor := j.cursor; ; {
		matches, next, err := j.selectPage(ctx, cursor)
		if err != nil {
			return nil, err
		}
		ids, err := j.withRelatives(ctx, matches, related)
		if err != nil {
			return nil, err
		}
		p.Count += len(ids)
		p.IDs = j.shown(append(p.IDs, ids...))
		cursor = next
		isFull := len(p.IDs) >= pagedIDs
		if cursor != "" && !isFull && !time.Now().After(j.Deadline) {
			continue
		}
		p.Partial = cursor != ""
		if j.allIDs {
			p.NextCursor = cursor
		}
		slices.Sort(p.IDs)
		p.RelatedIDs = j.shown(slices.Sorted(maps.Keys(related)))
		return p, nil
	}
}

// shown returns the part of a list that the response has.
func (j *Job) shown(ids []string) []string {
	if j.allIDs {
		return ids
	}
	return ids[:min(len(ids), previewIDs)]
}

// withRelatives returns the ids that the purge of one page would erase. related has the relatives of
// earlier pages, and gets those of this one.
func (j *Job) withRelatives(ctx context.Context, matches []feature.Incarnation, related map[string]bool) (ids []string, _ error) {
	var left []feature.Incarnation
	for _, c := range matches {
		if related[c.ID] {
			delete(related, c.ID) // it is counted already, and has turned out to match by itself
			continue
		}
		left = append(left, c)
		ids = append(ids, c.ID)
	}
	if !j.reachesCopies() {
		return ids, nil
	}
	relatives, err := j.Copies.PreviewPurged(ctx, j.Prefix, left)
	for _, id := range relatives {
		related[id] = true
	}
	ids = append(ids, relatives...)
	slices.Sort(ids)
	return ids, err
}

// previewOne lists what the purge of one context by its id would erase.
func (j *Job) previewOne(ctx context.Context) (*Preview, error) {
	named, err := j.Store.Chat(j.contextID).Find(ctx, core.Plain) // it also checks the caller's rights
	if err != nil {
		return nil, err
	}
	var related []string
	if j.reachesCopies() {
		related, err = j.Copies.PreviewChange(ctx, j.Prefix, j.contextID)
	}
	slices.Sort(related)
	ids := append([]string{}, related...)
	if named != nil { // the id of an expired chat still reaches its forks
		ids = append(ids, named.ID)
	}
	slices.Sort(ids)
	return &Preview{DryRun: true, Count: len(ids), IDs: ids, RelatedIDs: related}, err
}
