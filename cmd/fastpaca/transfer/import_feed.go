package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// feed reads the file for the workers.
type feed struct {
	m     *importer
	ctx   context.Context
	lines *lineReader
	jobs  chan<- *target
	place string // the name of the file and a comma, if there are several

	open  *target // gets the messages that follow
	next  uint64  // seq of the next one
	skips bool    // --context leaves out the context whose lines follow
	batch batch
	ended bool
}

// errIncomplete: everything that is there was imported.
var errIncomplete = errors.New("the file is an export that was interrupted: what it holds is imported; complete it with the command that wrote it, then import it again")

// run reads an export.
func (f *feed) run() error {
	if _, err := f.lines.header(); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errNoExport
	} else if err != nil {
		return err
	}
	err := f.readLines()
	// The rest of an interrupted export is still to come.
	_ = f.close(err == errIncomplete) // err says more
	return err
}

// readLines reads the records after the header.
func (f *feed) readLines() error {
	for {
		b, err := f.lines.next()
		if torn := f.lines.torn; errors.Is(err, io.ErrUnexpectedEOF) && isEnd(torn) {
			b, err = torn, nil
		}
		switch {
		case errors.Is(err, io.EOF) && f.ended:
			return nil
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return errIncomplete
		case err != nil:
			return err
		case f.ended:
			return f.lines.wrong(errors.New("it comes after the end record"))
		}
		if err := f.line(b); err != nil {
			return f.lines.wrong(err)
		}
		if f.ctx.Err() != nil {
			return f.ctx.Err()
		}
	}
}

// isEnd says whether b, which has no line feed behind it, is the last line of an export. Editors
// leave out the line feed, and half a JSON object is none.
func isEnd(b []byte) bool {
	l, err := parseLine(b)
	return err == nil && l.Type == "end"
}

func (f *feed) line(b []byte) error {
	l, err := parseLine(b)
	if err != nil {
		return err
	}
	switch l.Type {
	case "message":
		return f.message(l)
	case "context":
		entry, err := parseContext(l.Context)
		if err != nil {
			return err
		}
		if err := f.close(false); err != nil {
			return err
		}
		if f.skips = !f.m.selects(entry.ID); !f.skips {
			entry.ID = f.m.prefix + entry.ID
			return f.begin(&target{entry: entry, at: fmt.Sprint(f.place, "line ", f.lines.number)})
		}
	case "end":
		f.ended = true
		if len(l.Missing) > 0 {
			f.m.bar.say("warning: " + describeMissing(l.Missing))
		}
		return f.close(false)
	}
	return nil
}

// begin hands t to a worker, and makes it the open context.
func (f *feed) begin(t *target) error {
	if failure := f.m.failure.Load(); failure != nil {
		return *failure
	}
	if err := f.m.settings.apply(t.entry); err != nil {
		return err
	}
	t.m, t.batches = f.m, make(chan batch, 1)
	f.m.writing.Add(1)
	select {
	case f.jobs <- t:
		f.open, f.next = t, 1
		return nil
	case <-f.ctx.Done():
		f.m.writing.Done()
		return f.ctx.Err()
	}
}

func (f *feed) message(l *line) error {
	if f.skips {
		return nil
	}
	if f.open == nil || f.m.prefix+l.ContextID != f.open.entry.ID {
		return fmt.Errorf("it is a message of %q, but its context record does not precede it", l.ContextID)
	}
	seq, err := seqOf(l.Message)
	if err != nil {
		return err
	}
	if seq != f.next {
		return fmt.Errorf("it is message %d of %q where message %d is expected; the file is corrupt", seq, l.ContextID, f.next)
	}
	if f.m.dryRun { // otherwise the store checks it
		if err := f.m.check(l.Message); err != nil {
			f.m.problem(f.lines.wrong(err))
		}
	}
	f.add(l.Message)
	return nil
}

// add adds the next message of the open context.
func (f *feed) add(message []byte) {
	if f.batch.size > 0 && f.batch.size+len(message) > importBytes {
		f.flush()
	}
	f.batch.add(f.next, message)
	f.next++
	if len(f.batch.messages) == importCount {
		f.flush()
	}
}

// flush hands the batch to its worker, or drops it where that has failed.
func (f *feed) flush() {
	if len(f.batch.messages) == 0 {
		return
	}
	select {
	case f.open.batches <- f.batch:
	case <-f.ctx.Done():
	}
	f.batch = batch{}
}

// close ends the open context, if there is one. If it lacks messages, the file is corrupt, unless they may follow
// in a later run.
func (f *feed) close(mayResume bool) error {
	t := f.open
	if t == nil {
		return nil
	}
	f.flush()
	f.open = nil
	t.whole = f.next > t.entry.LastSeq
	t.corrupt = !t.whole && !mayResume
	close(t.batches)
	if t.corrupt {
		return fmt.Errorf("context %q has %d messages, but %d precede this line; the file is corrupt", t.entry.ID, t.entry.LastSeq, f.next-1)
	}
	return nil
}
