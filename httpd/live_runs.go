package httpd

import (
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/run"
)

// In a page of the live view, a run counts as one message, and stands at the place of its last step.

// alignToRuns moves the ends of a page so that it has only whole runs.
func (p *livePage) alignToRuns(live run.Live) error {
	if p.end < live.Last {
		span, err := live.SpanAt(p.edits.Down(p.end))
		if err != nil {
			return err
		}
		// If no message is left at the cursor, the run has grown past it.
		if span.Last > p.end && p.edits.Shown(p.end+1) > 0 {
			p.end = span.First - 1
		}
	}
	if p.back > 0 {
		if err := p.countBack(live); err != nil {
			return err
		}
	}
	span, err := live.SpanAt(p.first)
	p.first = span.First
	return err
}

// countBack begins the page p.back messages before its end. It has to read them, so beyond maxPage
// it counts each step as a message.
func (p *livePage) countBack(live run.Live) error {
	first := p.end + 1
	for range min(p.back, maxPage) {
		before := p.edits.Down(first - 1)
		if before == 0 {
			break
		}
		span, err := live.SpanAt(before)
		if err != nil {
			return err
		}
		first = span.First
	}
	if p.back > maxPage {
		first = p.edits.Back(first-1, p.back-maxPage)
	}
	p.first = p.edits.Up(first)
	return nil
}

// appendJoined is appendStored with each run as one message.
func (p *livePage) appendJoined(dst []byte, history *store.History) (_ []byte, next uint64, err error) {
	// Most chats have no run, and their pages are copied in bulk.
	plain, next, err := p.appendStored(dst, history)
	if err != nil {
		return nil, 0, err
	}
	runsMayFollow := p.back > 0 && next <= p.end // they would move the start of the page
	if !runsMayFollow && !run.MayHaveSteps(plain[len(dst):]) {
		return plain, next, nil
	}
	live := history.Live()
	if err := p.alignToRuns(live); err != nil {
		return nil, 0, err
	}
	dst = append(plain[:len(dst)], `"messages":[`...)
	began := len(dst)
	next = p.first
	for count := uint64(0); count < p.limit && next <= p.end; count++ {
		message, span, err := live.MessageAt(next)
		if err != nil {
			return nil, 0, err
		}
		if count > 0 {
			if len(dst)-began+len(message) >= p.maxBytes {
				break
			}
			dst = append(dst, ',')
		}
		dst = append(dst, message...)
		next = p.edits.Up(span.Last + 1)
	}
	return append(dst, ']'), next, nil
}
