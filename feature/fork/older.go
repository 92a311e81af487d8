package fork

import (
	"bytes"
	"errors"
	"slices"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature/core"
)

// Before state machine version 3 no state can be imported, and older leaders do not serve
// core.ForkStatePath. In such a cluster a copy gets only the summary, which is read off the window of the
// source. Neither can occur from version 4 on.

// copyOlder is copyWithState for such a cluster.
func (c *copier) copyOlder(has uint64) error {
	w, err := c.readWindow()
	if err != nil {
		return err
	}
	if w.cleared > 0 && has <= w.cleared {
		// A compaction replaces the whole window, so it has to happen at the same place as
		// in the source.
		if has, err = c.fill(has, w.cleared); err != nil {
			return err
		}
		if err := c.clear(w.cleared); err != nil {
			return err
		}
	}
	if _, err := c.fillAll(has); err != nil {
		return err
	}
	if err := c.importState(c.appendStaleThinking(nil)); err != nil {
		return err
	}
	return c.summarize()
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
	shown, err := c.source.ExplainWindow(c.jobs.ctx)
	if err != nil {
		return w, err
	}
	compacted := slices.DeleteFunc(shown.LeftOut, func(s core.Span) bool { return s.Reason != "summary" })
	isSummary := func(s core.Span) bool { return s.Type == "summary" }
	if len(compacted) > 0 && !slices.ContainsFunc(shown.Segments, isSummary) {
		// The budget may hide the summary. The whole window can be large, so it is read
		// only now.
		shown, err = c.source.WholeWindow(c.jobs.ctx)
		if err != nil {
			return w, err
		}
	}
	edits, oldest := c.described.Edits, c.described.LastSeq+1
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
	return c.update(func(there *copied) error {
		if there.LastSeq != n {
			return nil
		}
		return c.guarded().ClearWindow(c.jobs.ctx, there.Version)
	})
}

// summarize gives the copy the summary of the source, if that stands for copied messages only. It
// reads the window again, so that a summary that was purged during the copy does not return.
func (c *copier) summarize() error {
	w, err := c.readWindow()
	if err != nil || w.summarized == 0 {
		return err
	}
	err = c.update(func(there *copied) error {
		return c.guarded().Summarize(c.jobs.ctx, core.Summary{Messages: w.summary, ThroughSeq: w.summarized, IfVersion: &there.Version})
	})
	if errors.Is(err, client.ErrSummaryExists) {
		return nil
	}
	return err
}
