package family

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/store/turn"
	"github.com/fastpaca/context-store/store/turn/record"
)

// The copy of a message in another member of its family has another seq, but the same id and
// otherwise the same bytes, its time included. Only the record of a turn differs: it is renumbered.
// A linked context gets its messages from the client instead, so a purge finds the copies in it,
// and those of its own messages, by what they say.

// content is a hash of all but the seq and the record of a stored message.
type content [sha256.Size]byte

// loggedMessage identifies a stored message.
type loggedMessage struct {
	seq     uint64
	id      string // empty if it has none
	erased  bool
	content content
	print   turn.Print
	// question is the text of a message that is neither a reply nor a tool step.
	question []byte
	endsTurn bool // it has the record of a turn
}

func parseLogged(stored []byte) loggedMessage {
	fields := jsonscan.ParseFields(stored)
	stripped := record.Strip(stored)
	_, afterSeq, _ := bytes.Cut(stripped, []byte{','})
	m := loggedMessage{seq: fields.Number("seq"), id: fields.Text("id"), erased: fields.IsTrue("erased"), content: sha256.Sum256(afterSeq)}
	if !m.erased {
		m.print, m.question = turn.FingerprintQuestion(stored)
		m.endsTurn = len(stripped) < len(stored)
	}
	return m
}

// logPage is the response to any read of messages.
type logPage struct {
	Message          *loggedMessage
	Messages         []loggedMessage
	NextSeq, PrevSeq uint64
	Seqs             []uint64 // of MovesPath, as is Live
	Live             uint64
	Edits            []byte
}

// read returns an empty page if the context or the message does not exist. It avoids encoding/json, which
// would take seconds for a long run.
func (f *Forks) read(ctx context.Context, id, below string) (logPage, error) {
	body, err := feature.Call(ctx, f.store, http.MethodGet, feature.ContextPath(id, below), nil)
	if err != nil {
		return logPage{}, unlessMissing(err)
	}
	fields := jsonscan.ParseFields(body)
	page := logPage{NextSeq: fields.Number("next_seq"), PrevSeq: fields.Number("prev_seq"), Live: fields.Number("live"), Edits: fields.Get("edits")}
	if stored := fields.Get("message"); stored != nil {
		page.Message = new(parseLogged(stored))
	}
	for _, stored := range jsonscan.List(fields.Get("messages")) {
		page.Messages = append(page.Messages, parseLogged(stored))
	}
	for _, text := range jsonscan.List(fields.Get("seqs")) {
		seq, _ := strconv.ParseUint(string(text), 10, 64) // the leader has written it
		page.Seqs = append(page.Seqs, seq)
	}
	return page, nil
}

// scanPage is the number of messages that one call of a scan reads.
const scanPage = 1000

// liveView restricts a scan to the live view.
const liveView = "&view=live&steps=true"

// wholeLog is the range of all seqs.
var wholeLog = ring.Range{From: 1, To: math.MaxInt64}

// scan returns the messages that keep accepts in a range of a context's log. view is empty or liveView.
func (f *Forks) scan(ctx context.Context, id, view string, r ring.Range, keep func(loggedMessage) bool) (kept []loggedMessage, err error) {
	for from := r.From; from > 0 && from <= r.To && err == nil; {
		var page logPage
		page, err = f.read(ctx, id, fmt.Sprintf("/messages?limit=%d&from_seq=%d%s", min(r.To+1-from, scanPage), from, view))
		kept = append(kept, slices.DeleteFunc(page.Messages, func(m loggedMessage) bool { return !keep(m) })...)
		from = page.NextSeq
	}
	return kept, err
}

func messagePath(id string) string { return "/messages/" + url.PathEscape(id) }

// readBySeq returns the message that a change names by its seq, or nil, and its context's edits.
func (f *Forks) readBySeq(ctx context.Context, c feature.Change) (*loggedMessage, *ring.Edits, error) {
	page, err := f.read(ctx, c.Context, "/messages?seq="+strconv.FormatUint(c.Seq, 10))
	if err != nil || page.Message == nil || page.Message.erased {
		return nil, nil, err
	}
	edits, err := f.readEdits(ctx, c.Context)
	return page.Message, edits, err
}

// deleteCopies returns the action that deletes the copies of a message, or nil if it is not live.
func (f *Forks) deleteCopies(ctx context.Context, c feature.Change) (action, error) {
	if c.MessageID != "" {
		page, err := f.read(ctx, c.Context, feature.LookupPath(c.MessageID))
		if page.Message == nil {
			return nil, err
		}
		return f.request(http.MethodDelete, messagePath(c.MessageID)), nil
	}
	m, edits, err := f.readBySeq(ctx, c)
	if m == nil || err != nil {
		return nil, err
	}
	moved, hasLiveCopy, err := f.withMoved(ctx, c.Context, *m)
	_, isLive := edits.Place(m.seq)
	if err != nil || !isLive && !hasLiveCopy {
		return nil, err
	}
	contents := map[content]bool{}
	for _, m := range moved {
		contents[m.content] = true
	}
	return func(ctx context.Context, member client.Info) error {
		copies, err := f.scan(ctx, member.ID, "", wholeLog, func(other loggedMessage) bool { return contents[other.content] })
		if err != nil {
			return err
		}
		return f.sendEach(ctx, http.MethodDelete, member.ID, "/messages", copies)
	}, nil
}

// purgeCopies returns the action that purges the copies of a message, or nil if there is none.
// linked says that its context is a linked one. replaced are its older versions there.
func (f *Forks) purgeCopies(ctx context.Context, c feature.Change, linked bool) (apply action, replaced []loggedMessage, err error) {
	versions, err := f.purgedVersions(ctx, c)
	if len(versions) == 0 || err != nil {
		return nil, nil, err
	}
	contents, prints := map[content]bool{}, map[turn.Print]bool{}
	for _, m := range versions {
		contents[m.content] = true
		prints[m.print] = !m.print.IsBlank()
	}
	apply = func(ctx context.Context, member client.Info) (err error) {
		byText := linked || hasMark(member, LinkedMark)
		if byText || c.MessageID == "" {
			err = f.purgeMatching(ctx, member.ID, func(m loggedMessage) bool { return contents[m.content] || byText && prints[m.print] })
		}
		if err != nil || c.MessageID == "" {
			return err
		}
		return f.send(ctx, http.MethodPost, member.ID, messagePath(c.MessageID)+"/purge", nil)
	}
	replaced, err = f.replacedVersions(ctx, c.Context, versions)
	return apply, replaced, err
}

// purgeMatching purges the copies in a member, after the versions that they have replaced.
func (f *Forks) purgeMatching(ctx context.Context, id string, isCopy func(loggedMessage) bool) error {
	copies, err := f.scan(ctx, id, "", wholeLog, isCopy)
	if len(copies) == 0 || err != nil {
		return err
	}
	replaced, err := f.replacedVersions(ctx, id, copies)
	if err != nil {
		return err
	}
	return f.purgeEach(ctx, id, append(replaced, copies...))
}

func (f *Forks) purgeEach(ctx context.Context, id string, messages []loggedMessage) error {
	return f.sendEach(ctx, http.MethodPost, id, "/messages/purge", messages)
}

// sendEach makes a request for each of these messages of a context, by its seq.
func (f *Forks) sendEach(ctx context.Context, method, id, below string, messages []loggedMessage) error {
	for _, m := range messages {
		if err := f.send(ctx, method, id, below+"?seq="+strconv.FormatUint(m.seq, 10), nil); err != nil {
			return err
		}
	}
	return nil
}

// purgedVersions returns the messages that a purge erases in the context that it names.
func (f *Forks) purgedVersions(ctx context.Context, c feature.Change) ([]loggedMessage, error) {
	if c.MessageID != "" {
		return f.readVersions(ctx, c.Context, c.MessageID, "")
	}
	m, edits, err := f.readBySeq(ctx, c)
	if m == nil || err != nil {
		return nil, err
	}
	copies, _, err := f.withMoved(ctx, c.Context, *m)
	if m.id == "" || err != nil {
		return copies, err
	}
	// A purge by seq also erases the versions that the message has replaced. A fork may have one.
	older, err := f.readVersions(ctx, c.Context, m.id, "&before_seq="+strconv.FormatUint(m.seq, 10))
	replaced := slices.DeleteFunc(older, func(m loggedMessage) bool {
		_, live := edits.Place(m.seq)
		return live
	})
	return append(replaced, copies...), err
}

// MovesPath is the internal route, below a context, that lists the seqs which a message has had.
const MovesPath = "/moves"

// withMoved returns m and the copies that steps have made of it. Each has a time of its own, and a fork
// may have any of them.
func (f *Forks) withMoved(ctx context.Context, id string, m loggedMessage) (all []loggedMessage, hasLiveCopy bool, err error) {
	all = []loggedMessage{m}
	moves, err := f.read(ctx, id, fmt.Sprint(MovesPath, "?seq=", m.seq))
	if errors.Is(err, client.Code("not_found")) {
		return all, false, nil // an older leader
	}
	for _, seq := range moves.Seqs {
		if seq == m.seq {
			continue
		}
		page, err := f.read(ctx, id, fmt.Sprint("/messages?seq=", seq))
		if err != nil {
			return nil, false, err
		}
		if page.Message != nil && !page.Message.erased {
			page.Message.question = m.question // it is the same, and may be long
			all = append(all, *page.Message)
		}
	}
	return all, moves.Live > 0, err
}

// readVersions returns the messages of a log that have an id. before is empty, or that parameter.
func (f *Forks) readVersions(ctx context.Context, contextID, id, before string) (versions []loggedMessage, err error) {
	for {
		page, err := f.read(ctx, contextID, messagePath(id)+"?all=true"+before)
		versions = append(versions, page.Messages...)
		if page.PrevSeq == 0 || err != nil {
			return versions, err
		}
		before = "&before_seq=" + strconv.FormatUint(page.PrevSeq, 10)
	}
}

// IsStillCopy reports whether the live view of source has all messages of its new fork.
func (f *Forks) IsStillCopy(ctx context.Context, fork, source string) (bool, error) {
	live := map[content]bool{}
	_, err := f.scan(ctx, source, liveView, wholeLog, func(m loggedMessage) bool {
		live[m.content] = true
		return false
	})
	if err != nil {
		return false, err
	}
	missing, err := f.scan(ctx, fork, liveView, wholeLog, func(m loggedMessage) bool { return !live[m.content] })
	return len(missing) == 0, err
}
