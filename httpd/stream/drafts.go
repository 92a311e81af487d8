package stream

import (
	"math"
	"net"
	"time"

	"github.com/fastpaca/context-store/httpd/draft"
	"github.com/fastpaca/context-store/shard/state"
)

// Drafts are with the leader of a shard (package draft), while streams read messages from any
// replica. A node with readers of drafts that does not lead copies them from the leader, by one
// relay for each context, however many readers it has:
//
//	leader: Board ── kindRelay, draftsOnly ──> FollowDrafts: Board ──> streams of this node
//
// Whether a message has taken the place of a draft is in the log. So each replica sees it by
// itself, and a stream can mark the message.

// readDrafts gives the stream its place in the drafts of its context, if the client wants them.
func (s *Stream) readDrafts() {
	p := &s.params
	if s.set.board == nil || !p.Drafts && !p.draftsOnly && p.Draft == "" {
		return
	}
	b := s.set.board([]byte(s.id), false)
	b.DropIdleCopy(time.Now())
	if p.incarnation > 0 {
		b.Of(p.incarnation-1, time.Now())
	}
	switch {
	case p.draftsOnly:
		s.drafts = b.Relay(s.wake)
	case p.Draft != "":
		s.ui = b.ReadUI(p.Draft, s.wake, time.Now())
		s.drafts = s.ui.Reader
	default:
		s.drafts = b.Read(s.wake)
		s.drafts.Pass(s.seqAtStart())
		s.drafts.LeaveOut(s.keyed)
	}
	s.set.follow(b)
}

// seqAtStart returns the newest message that the client has when the stream begins. A node without
// a replica does not know: there a draft may end before its message comes.
func (s *Stream) seqAtStart() uint64 {
	f, ok := s.feed.(*localFeed)
	if !ok {
		return math.MaxUint64
	}
	f.source.View(&f.view)
	return f.view.AfterVersion(s.place.version) - 1
}

func (s *Stream) closeDrafts() {
	if s.drafts != nil {
		s.drafts.Close()
	}
}

func (s *Stream) nextDraft(dst []byte) (out []byte, e state.Event, ok bool) {
	if s.drafts == nil {
		return dst, e, false
	}
	out, ok = s.drafts.Next(dst)
	return out, state.Event{Kind: state.EventDraft, Done: s.place.version}, ok
}

// passDrafts tells the drafts of an event of the feed, which begins at offset at of dst. It marks a
// message that takes the place of a draft.
func (s *Stream) passDrafts(dst []byte, at int, e state.Event) []byte {
	if s.drafts == nil {
		return dst
	}
	switch e.Kind {
	case state.EventMessage:
		dst = s.drafts.Message(dst, e.Seq, s.keyed, time.Now())
	case state.EventGap:
		s.drafts.Pass(e.Seq - 1)
	case state.EventReset:
		s.drafts.Pass(math.MaxUint64)
	}
	return dst
}

// keyed is KeyedIn for the replica that s reads from. A node without one knows of no keys.
func (s *Stream) keyed(hash [16]byte) (first uint64, ok bool) {
	if f, local := s.feed.(*localFeed); local {
		return KeyedIn(f.source)(hash)
	}
	return 0, false
}

// KeyedIn asks the log of a context which messages have the key of a draft.
func KeyedIn(source Source) draft.Keyed {
	return func(hash [16]byte) (first uint64, ok bool) {
		k, ok := source.Keyed(hash)
		return k.First, ok
	}
}

// draftFeed is the feed of a stream that carries drafts alone. It has no events. It wakes the
// stream when the context changes, and ends the drafts whose messages are there.
type draftFeed struct {
	source Source // nil: this node has no replica
	board  *draft.Board
	leader bool // the stream is for another node, and ends when this one no longer leads
	wake   chan struct{}
	closed bool
}

// newDraftFeed returns the feed of a relay, which has to be the leader's, or of a client of one
// draft.
func (set *Set) newDraftFeed(id []byte, p *Params) (feed, uint64, state.Code) {
	if set.board == nil {
		return nil, 0, state.CodeUnavailable
	}
	b := set.board(id, p.draftsOnly)
	if b == nil {
		return nil, 0, state.CodeNotLeader
	}
	source, code := set.here(id)
	if code != state.CodeOK && (p.draftsOnly || code != state.CodeNotLeader) {
		b.Release()
		return nil, 0, code
	}
	f := &draftFeed{board: b, leader: p.draftsOnly}
	if code == state.CodeOK {
		var v state.View
		source.View(&v)
		f.source, p.incarnation = source, v.Ext.Born+1
	}
	return f, 0, state.CodeOK
}

func (f *draftFeed) start(wake chan struct{}) {
	f.wake = wake
	if f.source != nil {
		f.source.Subscribe(wake)
	}
}

func (f *draftFeed) look() bool {
	if f.leader && !f.board.Leads() {
		return false
	}
	if f.source == nil {
		return true
	}
	// Bounded: it repeats only if the context was evicted or loaded meanwhile.
	for {
		replaced := f.source.Replaced()
		f.board.Settle(KeyedIn(f.source), time.Now())
		if !replaced {
			return true
		}
		successor := f.source.Successor()
		if successor == nil {
			return false
		}
		f.source = resubscribe(f.wake, f.source, successor)
	}
}

func (f *draftFeed) next(dst []byte) ([]byte, state.Event, bool) { return dst, state.Event{}, false }

func (f *draftFeed) rest() {}

func (f *draftFeed) head() uint64 { return 0 }

func (f *draftFeed) close() {
	if f.closed {
		return
	}
	f.closed = true
	if f.wake != nil && f.source != nil {
		f.source.Unsubscribe(f.wake)
	}
	f.board.Release()
}

// uiTransport carries one draft to the packages of ai-sdk (package draft, UI).
type uiTransport struct{ sseTransport }

const uiHead = "x-vercel-ai-ui-message-stream: v1\r\n"

// ServeUI serves the draft Params.Draft on conn until it has ended.
func (s *Stream) ServeUI(conn net.Conn) {
	s.params.Client.Head += uiHead
	s.run(conn, &uiTransport{sseTransport{client: &s.params.Client}})
}

func (t *uiTransport) next(s *Stream, dst []byte) (out []byte, kind state.EventKind, ok bool) {
	at := len(dst)
	if out, s.finished, ok = s.ui.Next(t.openChunk(dst), time.Now()); !ok {
		return out[:at], state.EventDraft, false
	}
	if !s.mayContinue(state.Event{Kind: state.EventDraft}) {
		s.finished = false
		return out[:at], state.EventDraft, false
	}
	return t.closeChunk(out, at), state.EventDraft, true
}

// goodbye ends the body of a draft that has ended. Any other end is one that fetch reports.
func (t *uiTransport) goodbye(dst []byte, c cause) []byte {
	if t.whole(c) {
		dst = append(dst, "0\r\n\r\n"...)
	}
	return dst
}

func (t *uiTransport) whole(c cause) bool { return c == causeFinished && t.client.Chunked }

// DraftsOf returns the request for the drafts of a context, which goes to its shard's leader.
func DraftsOf(id []byte) []byte { return appendRelayOpen(nil, id, &Params{draftsOnly: true}) }

// followPause is how often FollowDrafts asks whether to go on.
const followPause = 250 * time.Millisecond

// FollowDrafts copies the drafts that come from the leader by conn, until conn breaks or wanted
// returns false. It closes conn. code is the leader's, if it refuses.
func (set *Set) FollowDrafts(conn net.Conn, b *draft.Board, wanted func() bool) (code state.Code) {
	f, _, code := newRelayFeed(conn, &set.bufs)
	if code != state.CodeOK {
		return code
	}
	defer f.close()
	wake := make(chan struct{}, 1)
	f.start(wake)
	tick := time.NewTicker(followPause)
	defer tick.Stop()
	var event []byte
	for alive := true; alive; {
		alive = f.look()
		for {
			out, _, ok := f.next(event[:0])
			if !ok {
				break
			}
			if event = out; b.Copy(event, time.Now()) != nil {
				return state.CodeOK
			}
		}
		if !alive {
			break
		}
		select {
		case <-wake:
		case <-tick.C:
			alive = wanted()
		}
	}
	return state.CodeOK
}
