package fork

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/client"
)

// span is a segment of a window, or a range that the window leaves out.
type span struct {
	Type   string `json:"type"`
	Reason string `json:"reason"`
	From   uint64 `json:"from_seq"`
	To     uint64 `json:"to_seq"`
}

// window is what compactions and summaries have done to the part of the source that is copied.
// Both numbers count messages of the copy, and are zero if there is nothing to do.
type window struct {
	cleared    uint64 // messages that a compaction dropped, and that no summary stands for
	summarized uint64 // messages that the summary stands for
	summary    [][]byte
}

// readWindow reads the window of the source.
func (c *copier) readWindow() (w window, err error) {
	var shown struct {
		Messages []json.RawMessage `json:"messages"`
		Segments []span            `json:"segments"`
		LeftOut  []span            `json:"left_out"`
	}
	if err := c.getSource("/context?explain=true", &shown); err != nil {
		return w, err
	}
	compacted := slices.DeleteFunc(shown.LeftOut, func(s span) bool { return s.Reason != "summary" })
	isSummary := func(s span) bool { return s.Type == "summary" }
	if len(compacted) > 0 && !slices.ContainsFunc(shown.Segments, isSummary) {
		// The budget may hide the summary. The whole window can be large, so it is read
		// only now.
		shown.LeftOut = nil
		if err := c.getSource("/context?scope=all", &shown); err != nil {
			return w, err
		}
	}
	edits, oldest := c.described.edits, c.described.LastSeq+1
	for _, s := range shown.Segments {
		oldest = min(oldest, s.From)
		if isSummary(s) && s.To <= c.end {
			w.summarized = uint64(edits.Count(1, s.To))
		}
	}
	for _, s := range compacted {
		// A fork that ends before the compaction shows the chat as it was then.
		if to := min(s.To, oldest-1); s.From <= to && to <= c.end {
			w.cleared = uint64(edits.Count(1, to))
		}
	}
	for _, m := range shown.Messages {
		if !bytes.HasPrefix(m, []byte(`{"seq":`)) { // messages of the log have one
			w.summary = append(w.summary, m)
		}
	}
	return w, nil
}

// clear empties the window of a copy that has n messages. If it has more, another node makes the
// same copy and is past this step.
func (c *copier) clear(n uint64) error {
	for {
		there, err := c.target()
		if err != nil || there == nil || there.LastSeq != n {
			return err
		}
		body := strconv.AppendUint([]byte(`{"replacement":[],"if_version":`), there.Version, 10)
		if _, err = c.send(http.MethodPost, "/compact", append(body, '}')); !errors.Is(err, client.ErrConflict) {
			return err
		}
	}
}

// summarize gives the copy the summary of the source, if that stands for copied messages only. It
// reads the window again, so that a summary that was purged during the copy does not return.
func (c *copier) summarize() error {
	w, err := c.readWindow()
	if err != nil || w.summarized == 0 {
		return err
	}
	body := strconv.AppendUint([]byte(`{"through_seq":`), w.summarized, 10)
	body = slices.Concat(body, []byte(`,"messages":[`), bytes.Join(w.summary, []byte{','}), []byte(`]}`))
	if _, err = c.send(http.MethodPost, "/summaries", body); errors.Is(err, client.ErrSummaryExists) {
		return nil
	}
	return err
}

// markStaleThinking tells the copy which signed thinking was invalid in the source. The copy has
// none of the edits that invalidated it, and Claude would reject it there too.
func (c *copier) markStaleThinking() error {
	d := &c.described
	if d.Stale[0] == 0 || d.Stale[0] > c.end {
		return nil
	}
	n := d.edits.Count(d.Stale[0], min(d.Stale[1], c.end))
	if n == 0 {
		return nil
	}
	last := d.edits.Count(1, min(d.Stale[1], c.end))
	body := fmt.Appendf(nil, `{"context":{"last_seq":%d,"stale_thinking":[%d,%d]}}`, c.count, last-n+1, last)
	if _, err := c.send(http.MethodPost, "/import", body); !errors.Is(err, client.ErrConflict) {
		return err
	}
	return nil // another node has finished the copy, and it is in use
}
