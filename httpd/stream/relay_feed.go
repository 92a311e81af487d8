package stream

import (
	"bufio"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/shard/state"
)

const (
	// relayPingInterval is the time between two pings of a replica. After relaySilence without any
	// frame, the relaying node takes it for dead. A process that died is noticed at once, by its
	// connection: the pings are for dead machines and networks.
	relayPingInterval = 3 * time.Second
	relaySilence      = 10 * time.Second
	// relayChunk is how many bytes of frames read hands over at once. A relayed stream holds at
	// most three chunks, one being filled, one waiting and one being sent; each may be larger by
	// one event.
	relayChunk = 32 << 10
	// relayReadBuffer is the size of a connection's read buffer: it holds the frame of a usual
	// message.
	relayReadBuffer = 4 << 10
)

// relayFeed reads from another node.
//
//	connection ── read ── chunk ──> chunks (1 slot) ──> next ── events ──> client
//
// If the client takes nothing, the slot stays full, read stops, and TCP stops the replica: nothing
// piles up.
type relayFeed struct {
	stream *Stream // see startFeed
	conn   net.Conn
	r      *bufio.Reader
	bufs   *buffers
	wake   chan struct{}

	chunks  chan relayedChunk
	quit    chan struct{}
	once    sync.Once
	done    chan struct{} // closed when read has ended; nil before start
	current *[]byte
	left    []byte      // of current
	share   quota.Share // of current, until the stream takes it with the event
}

// relayedChunk is whole frames, and the room of a large one among them.
type relayedChunk struct {
	frames *[]byte
	share  quota.Share
}

// newRelayFeed takes over conn and reads its first frame. It returns the version after which the
// stream begins.
func newRelayFeed(conn net.Conn, bufs *buffers) (f *relayFeed, version uint64, code state.Code) {
	f = &relayFeed{
		conn: conn, r: bufio.NewReaderSize(conn, relayReadBuffer), bufs: bufs,
		chunks: make(chan relayedChunk, 1), quit: make(chan struct{}),
	}
	conn.SetReadDeadline(time.Now().Add(relaySilence))
	code, version, err := readRelayHello(f.r)
	if err != nil {
		code = state.CodeUnavailable
	}
	if code != state.CodeOK {
		f.close()
		return nil, 0, code
	}
	return f, version, state.CodeOK
}

func (f *relayFeed) start(wake chan struct{}) {
	f.wake, f.done = wake, make(chan struct{})
	go f.read()
}

// signal wakes the stream, if it sleeps.
func (f *relayFeed) signal() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// read hands over chunks until the connection ends or close is called.
func (f *relayFeed) read() {
	defer close(f.done)
	defer f.signal() // after close(f.chunks): the stream that wakes sees the end
	defer close(f.chunks)
	for {
		chunk := relayedChunk{frames: f.bufs.get()}
		err := f.fill(chunk.frames, &chunk.share)
		if len(*chunk.frames) == 0 {
			chunk.share.Release()
			return // fill has failed
		}
		select {
		case f.chunks <- chunk:
			f.signal()
		case <-f.quit:
			chunk.share.Release()
			return
		}
		if err != nil {
			return
		}
	}
}

// fill appends frames to chunk: one event, and as many more as have arrived in full. All of them
// can be parsed. A large event ends the chunk, and share gets its room.
func (f *relayFeed) fill(chunk *[]byte, share *quota.Share) error {
	for len(*chunk) < relayChunk {
		if len(*chunk) > 0 && f.r.Buffered() < relayFrameHead {
			return nil
		}
		f.patience(relayFrameHead)
		head, err := f.r.Peek(relayFrameHead)
		if err != nil {
			return err
		}
		frame, err := parseRelayFrame(head)
		if err != nil {
			return err
		}
		size := relayFrameHead + frame.length
		if len(*chunk) > 0 && f.r.Buffered() < size {
			return nil // the whole frames need not wait for this one
		}
		if frame.kind != relayEvent {
			f.r.Discard(size)
			continue
		}
		needsRoom := size > freeEvent && f.stream != nil // drafts have a quota of their own
		if needsRoom && !f.stream.awaitRoom(share, size, f.quit) {
			return errRelay
		}
		f.patience(size)
		at := len(*chunk)
		*chunk = slices.Grow(*chunk, size)[:at+size]
		if _, err := io.ReadFull(f.r, (*chunk)[at:]); err != nil {
			*chunk = (*chunk)[:at]
			return err
		}
		if _, ok := state.ParseEvent((*chunk)[at+relayFrameHead:], frame.version); !ok {
			*chunk = (*chunk)[:at]
			return errRelay
		}
	}
	return nil
}

// patience moves the deadline before a read of n bytes that may have to wait.
func (f *relayFeed) patience(n int) {
	if f.r.Buffered() < n {
		f.conn.SetReadDeadline(time.Now().Add(relaySilence))
	}
}

func (f *relayFeed) look() bool {
	if len(f.left) > 0 {
		return true
	}
	f.recycle()
	select {
	case chunk, ok := <-f.chunks:
		if !ok {
			// One wake may stand for the last chunk and for the end. If next called look, the
			// stream does not hear of the end yet: wake it to look again.
			f.signal()
			return false
		}
		f.current, f.left, f.share = chunk.frames, *chunk.frames, chunk.share
	default:
	}
	return true
}

func (f *relayFeed) next(dst []byte) (out []byte, e state.Event, ok bool) {
	if len(f.left) == 0 && (!f.look() || len(f.left) == 0) {
		return dst, e, false
	}
	frame, _ := parseRelayFrame(f.left) // fill has checked the frame and the event
	event := f.left[relayFrameHead : relayFrameHead+frame.length]
	f.left = f.left[relayFrameHead+frame.length:]
	e, _ = state.ParseEvent(event, frame.version)
	if f.share.Size() > 0 {
		f.stream.share.Release()
		f.stream.share = f.share.Move()
	}
	e.Last = frame.flags&relayLast != 0
	return append(dst, event...), e, true
}

// rest gives back an empty chunk. A blocked stream keeps the chunk that it is in the middle of.
func (f *relayFeed) rest() {
	if len(f.left) == 0 {
		f.recycle()
	}
}

func (f *relayFeed) recycle() {
	if f.current != nil {
		f.bufs.put(f.current)
		f.current, f.left = nil, nil
	}
}

func (f *relayFeed) head() uint64 { return 0 }

func (f *relayFeed) close() {
	f.once.Do(func() {
		close(f.quit)
		f.conn.Close()
	})
	if f.done == nil {
		return
	}
	<-f.done
	f.share.Release()
	for chunk := range f.chunks {
		chunk.share.Release()
	}
}
