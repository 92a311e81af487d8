package mcp

import (
	"context"
	"errors"
	"net/http"
	"strings"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/fulltext"
)

type searchInput struct {
	Query   string `json:"query,omitempty" jsonschema:"keywords; a phrase in double quotes must match; word* also finds words that begin so"`
	Context string `json:"context_id,omitempty" jsonschema:"search this conversation only"`
	Limit   int    `json:"limit,omitempty" jsonschema:"number of hits, 1 to 100; default 20"`
	Cursor  string `json:"cursor,omitempty" jsonschema:"next_cursor of a partial result, to search older conversations"`

	PerContext int    `json:"per_context,omitempty" jsonschema:"the most hits of one conversation"`
	After      string `json:"after,omitempty" jsonschema:"only messages from this time on: RFC 3339, or a date for 00:00 UTC. Without a query, the newest come first"`
	Before     string `json:"before,omitempty" jsonschema:"only messages before this time or date; the query is then optional, too"`
}

type searchOutput struct {
	Hits    []searchHit `json:"hits"`
	Partial bool        `json:"partial"`
	Next    string      `json:"next_cursor,omitempty"`
}

type searchHit struct {
	client.SearchHit
	Offset int `json:"offset,omitempty" jsonschema:"pass it to read to get the part of the message that matches"`
}

func (t tools) search(ctx context.Context, _ *sdk.CallToolRequest, in searchInput) (*sdk.CallToolResult, searchOutput, error) {
	out := searchOutput{Hits: []searchHit{}}
	result, err := t.store.Search(ctx, core.Search{
		Query: in.Query, Context: in.Context, Limit: in.Limit, Cursor: in.Cursor,
		PerContext: in.PerContext, After: in.After, Before: in.Before,
	})
	if err != nil {
		return nil, out, err
	}
	q, _ := fulltext.Parse(in.Query) // the search has accepted it; nil if it is empty
	out.Partial, out.Next = result.Partial, result.Next
	for _, hit := range result.Hits {
		offset, err := t.locate(ctx, q, hit)
		if isGone(err) {
			continue // it was deleted since the search
		}
		if err != nil {
			return nil, out, err
		}
		out.Hits = append(out.Hits, searchHit{SearchHit: hit, Offset: offset})
	}
	return nil, out, nil
}

// locate returns the offset at which read shows the match of a hit. The search cannot tell, because
// the text that it scans lacks the keys of structured results.
func (t tools) locate(ctx context.Context, q *fulltext.Query, hit client.SearchHit) (offset int, err error) {
	// The snippet of a long message is cut on at least one side.
	if q == nil || hit.Seq == 0 || !strings.Contains(hit.Snippet, "…") {
		return 0, nil
	}
	chat := t.store.Chat(hit.ContextID)
	stored, err := chat.Message(ctx, core.Ref{Seq: uint64(hit.Seq)})
	if err != nil {
		return 0, err
	}
	_, text := readableText(stored.JSON)
	if len(text) <= maxText {
		return 0, nil
	}
	info, err := chat.Describe(ctx, core.Plain)
	if err != nil {
		return 0, err
	}
	return runeStart(text, q.Locate(text, fulltext.LanguageOf(info.Metadata), maxText)), nil
}

// isGone reports whether err says that a message or its conversation does not exist any more.
func isGone(err error) bool {
	var response *client.Error
	return errors.As(err, &response) && (response.Status == http.StatusNotFound || response.Status == http.StatusGone)
}
