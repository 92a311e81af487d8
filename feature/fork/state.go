package fork

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/fastpaca/context-store/client"
)

// A copy gets the state that is not in its log as an import does: from the fields of an export,
// through POST .../import. This file only renumbers them, since a copy has no gaps. A copy of all
// messages gets the tally of its source (state.ForkState), and so serves the same window.

const (
	// StatePath, after that of a context, reads a source. It is not part of the API.
	StatePath = "/fork-state"

	// purgedPage is the number of purged ids in one request: about 20 KiB.
	purgedPage = 1000
)

// summary is the field "summary" of an export.
type summary struct {
	Through    uint64          `json:"through_seq"`
	KeepSystem bool            `json:"keep_system"`
	Messages   json.RawMessage `json:"messages"`
}

// readSource reads the source with its edits and its state.
func (c *copier) readSource(d *source) error {
	err := c.getSource(StatePath, d)
	if errors.Is(err, client.Code("not_found")) { // the leader is older than the route
		return c.getSource("?edits=true&stale_thinking=true", d)
	}
	return err
}

// copyWithState copies the messages that a copy with has messages lacks, and then the state.
func (c *copier) copyWithState(has uint64) error {
	d := &c.described
	now, err := c.fillAll(has)
	if err != nil {
		return err
	}
	if now.Fork == nil {
		return unavailable("an older node has become the leader of the source; send the same request again")
	}
	// The summary and the purged ids are those of now, so that no purge during the copy is undone.
	if err := c.importPurgedIDs(now.PurgedIDs); err != nil {
		return err
	}
	var fields []byte
	if d.Usage != nil {
		fields = append([]byte(`,"usage":`), d.Usage...)
	}
	// The copy ignores the tally unless it has all messages, the settings and the summary that the
	// source had at the plan.
	if d.Fork.Tally != "" && d.edits.Up(c.end+1) > d.LastSeq {
		fields = fmt.Appendf(fields, `,"tally":%q`, d.Fork.Tally)
	}
	return c.importState(c.appendSummary(c.appendStaleThinking(fields), now))
}

// importState sends fields of an export, each after a comma.
func (c *copier) importState(fields []byte) error {
	if len(fields) == 0 {
		return nil
	}
	_, err := c.update(http.MethodPost, "/import", func(there *copied) []byte {
		return fmt.Appendf(nil, `{"context":{"last_seq":%d%s}}`, there.LastSeq, fields)
	})
	return err
}

// importPurgedIDs sends the hashes of purged ids. The copy lacks their messages, so each gets seq 1
// (state.PurgedMessageID).
func (c *copier) importPurgedIDs(ids map[string]uint64) error {
	for page := range slices.Chunk(slices.Sorted(maps.Keys(ids)), purgedPage) {
		fields := []byte(`,"purged_ids":{`)
		for _, hash := range page {
			fields = fmt.Appendf(fields, `%q:1,`, hash)
		}
		fields[len(fields)-1] = '}'
		if err := c.importState(fields); err != nil {
			return err
		}
	}
	return nil
}

// seqThrough returns the seq in the copy of the last message up to a place of the source.
func (c *copier) seqThrough(place uint64) int { return c.described.edits.Count(1, min(place, c.end)) }

// appendSummary appends the summary of now if that covers only copied messages. A copy that ends
// earlier shows the chat as it was then, as far as the source knows: cleared, or with all messages.
func (c *copier) appendSummary(dst []byte, now *source) []byte {
	s := now.Summary
	if s == nil || s.Through > c.end {
		s = nil
		for _, place := range now.Fork.Cleared {
			if place <= c.end {
				s = &summary{Through: place, Messages: []byte(`[]`)}
			}
		}
	}
	if s == nil {
		return dst
	}
	// Not json.Marshal, which would change the bytes of the messages.
	return fmt.Appendf(dst, `,"summary":{"through_seq":%d,"keep_system":%t,"messages":%s}`, c.seqThrough(s.Through), s.KeepSystem, s.Messages)
}

// appendStaleThinking appends the messages whose signed thinking was invalid in the source. The
// copy has none of the edits that invalidated it, and Claude would reject it there too.
func (c *copier) appendStaleThinking(dst []byte) []byte {
	stale := c.described.Stale
	if stale[0] == 0 {
		return dst
	}
	after, through := c.seqThrough(stale[0]-1), c.seqThrough(stale[1])
	if after == through {
		return dst
	}
	return fmt.Appendf(dst, `,"stale_thinking":[%d,%d]`, after+1, through)
}
