package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/fastpaca/context-store/bench/hist"
	"github.com/fastpaca/context-store/bench/report"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

const (
	draftReaders = 1000
	draftPrefix  = "draft"
	draftRate    = 50 // deltas a second
	// draftP99 is the upper end of what is published for comparable servers with 1,000 readers, in
	// ms: 6.5 to 8.3.
	draftP99 = 8.3
	// draftsOpen is how many drafts are open during the appends, and draftsHeld how many the memory
	// of one is taken from. Each has draftText bytes.
	draftsOpen = 1000
	draftsHeld = 10_000
	draftText  = 1000
	// draftSettle is how long the server gets to give memory back.
	draftSettle = 2 * time.Second
)

// drafts: readers of one answer that is being written, and appends beside many of them.
func drafts(b *bench) error {
	b.stepOf(0.05, "%d readers", draftReaders)
	s, err := b.startOurs("", "FASTPACA_STREAM_MAX_CONNECTIONS=2000")
	if err != nil {
		return err
	}
	if err := b.readDraft(s); err != nil {
		return err
	}
	if err := b.draftMemory(s); err != nil {
		return err
	}
	b.stop(s)
	return b.appendsBesideDrafts()
}

// draftCall writes text to a draft.
func (b *bench) draftCall(s *server, context, key string, offset int, text string) error {
	body := fmt.Appendf(nil, `{"offset":%d,"text":%q,"ttl_ms":3600000}`, offset, text)
	_, err := b.call(s, http.MethodPost, contextPath(context)+"/drafts/"+key, body, http.StatusOK)
	return err
}

// draftReader reads the events of a context from a connection of its own, and notes when each delta
// arrives.
type draftReader struct {
	conn net.Conn
	took []time.Duration
	err  error
}

// stampMark is in front of the time at which a delta was sent, in Unix ns.
const (
	stampMark = '@'
	stampLen  = 1 + 19
)

func (r *draftReader) run(deltas int) {
	var buf [16 << 10]byte
	held := 0
	for len(r.took) < deltas {
		n, err := r.conn.Read(buf[held:])
		now := time.Now().UnixNano()
		if err != nil {
			r.err = err
			return
		}
		rest := buf[:held+n]
		for {
			at := bytes.IndexByte(rest, stampMark)
			if at < 0 {
				rest = nil
				break
			}
			if rest = rest[at:]; len(rest) < stampLen {
				break
			}
			sent, err := strconv.ParseInt(string(rest[1:stampLen]), 10, 64)
			if err != nil {
				r.err = err
				return
			}
			r.took = append(r.took, time.Duration(now-sent))
			rest = rest[stampLen:]
		}
		held = copy(buf[:], rest)
	}
}

// openReader begins a stream and reads its head.
func openReader(s *server, path string, deltas int) (*draftReader, error) {
	conn, err := net.Dial("tcp", s.Addr.String())
	if err != nil {
		return nil, err
	}
	if _, err := io.WriteString(conn, "GET "+path+" HTTP/1.1\r\nHost: bench\r\n\r\n"); err != nil {
		return nil, err
	}
	head := []byte{}
	for buf := make([]byte, 512); !bytes.Contains(head, []byte("fastpaca stream")); {
		n, err := conn.Read(buf)
		if err != nil {
			return nil, fmt.Errorf("a stream ended early: %w: %s", err, head)
		}
		head = append(head, buf[:n]...)
	}
	return &draftReader{conn: conn, took: make([]time.Duration, 0, deltas)}, nil
}

// readDraft measures the time from a delta to its readers.
func (b *bench) readDraft(s *server) error {
	if err := b.putContexts(s, draftPrefix, 1, `{}`); err != nil {
		return err
	}
	id := contextID(draftPrefix, 0)
	deltas := b.pickInt(20, 4) * draftRate
	before, err := proc.Mem(s.PID())
	if err != nil {
		return err
	}
	var readers []*draftReader
	defer func() {
		for _, r := range readers {
			r.conn.Close()
		}
	}()
	for range draftReaders {
		r, err := openReader(s, contextPath(id)+"/events?drafts=true", deltas)
		if err != nil {
			return err
		}
		readers = append(readers, r)
	}
	time.Sleep(draftSettle)
	after, err := proc.Mem(s.PID())
	if err != nil {
		return err
	}
	b.rep.Fact("drafts.reader", "memory of a reader (resident)", float64(after.RSS-before.RSS)/draftReaders/1e3, "kB")

	b.stepOf(0.4, "%d deltas a second", draftRate)
	var all sync.WaitGroup
	for _, r := range readers {
		all.Go(func() { r.run(deltas) })
	}
	cpu, err := s.cpu()
	if err != nil {
		return err
	}
	offset := 0
	for next := time.Now(); deltas > 0; deltas-- {
		time.Sleep(time.Until(next))
		next = next.Add(time.Second / draftRate)
		text := string(stampMark) + strconv.FormatInt(time.Now().UnixNano(), 10) + " in stock"
		if err := b.draftCall(s, id, "a", offset, text); err != nil {
			return err
		}
		offset += len(text)
	}
	all.Wait()
	used, err := s.cpu()
	if err != nil {
		return err
	}
	var took hist.H
	for _, r := range readers {
		if r.err != nil {
			return r.err
		}
		for _, d := range r.took {
			took.Record(d)
		}
	}
	ms := func(d time.Duration) float64 { return d.Seconds() * 1e3 }
	of := fmt.Sprintf("from a delta to its readers, %d readers, %d deltas a second", draftReaders, draftRate)
	b.rep.Fact("drafts.p50", of+", p50", ms(took.Quantile(0.5)), "ms")
	b.claim("drafts.p99", of+", p99", []float64{ms(took.Quantile(0.99))}, "ms", atMost(draftP99))
	b.rep.Fact("drafts.cpu", "processor time of the server for a delta to a reader", float64(used-cpu)/1e3/float64(took.Count()), "us")
	return nil
}

// draftMemory measures what a draft takes.
func (b *bench) draftMemory(s *server) error {
	held := b.pickInt(draftsHeld, draftsHeld/10)
	b.stepOf(0.1, "%d drafts", held)
	const each = 10 // drafts of a context
	if err := b.putContexts(s, "held", held/each, `{}`); err != nil {
		return err
	}
	before, err := proc.Mem(s.PID())
	if err != nil {
		return err
	}
	text := string(bytes.Repeat([]byte("x"), draftText))
	for i := range held {
		if err := b.draftCall(s, contextID("held", i/each), strconv.Itoa(i), 0, text); err != nil {
			return err
		}
	}
	time.Sleep(draftSettle)
	after, err := proc.Mem(s.PID())
	if err != nil {
		return err
	}
	b.rep.Fact("drafts.draft", fmt.Sprintf("memory of a draft of %d bytes (resident)", draftText),
		(float64(after.RSS)-float64(before.RSS))/float64(held), "bytes")
	return nil
}

// appendsBesideDrafts compares appends to contexts with open drafts with those to contexts without.
// Both take turns on one server.
func (b *bench) appendsBesideDrafts() error {
	const conns = 64
	b.stepOf(0.4, "appends with %d open drafts and without", draftsOpen)
	s, err := b.startOurs("")
	if err != nil {
		return err
	}
	if err := b.putContexts(s, appendPrefix, appendContexts, appendConfig); err != nil {
		return err
	}
	window := b.pickTime(time.Second, 200*time.Millisecond)
	plan := appendPlan(s, conns, window/5, window)
	var without, with []report.Round
	for round := range b.pickInt(10, 4) {
		for i := range 2 {
			name, to := "without drafts", &without
			if (round+i)%2 == 1 {
				name, to = "with open drafts", &with
			}
			if to == &with {
				err = eachDraft(round, func(context, key string) error { return b.draftCall(s, context, key, 0, "Yes") })
			}
			r, failed := b.measure(s, plan, name, round)
			if err = errors.Join(err, failed); err != nil {
				return err
			}
			if *to = append(*to, r); to == &with {
				err = eachDraft(round, func(context, key string) error {
					_, err := b.call(s, http.MethodDelete, contextPath(context)+"/drafts/"+key, nil, http.StatusNoContent)
					return err
				})
			}
			if err != nil {
				return err
			}
		}
	}
	if err := b.checkAppends(s); err != nil {
		return err
	}
	b.claim("drafts.appends", fmt.Sprintf("appends with %d open drafts, of those without", draftsOpen),
		scale(hist.Ratios(rates(with), rates(without)), 100), "%", atLeast(97))
	b.rep.Fact("drafts.appends.cpu", "the same by processor time alone", 100*byProcessor(without, with), "%")
	return nil
}

// eachDraft calls f for the drafts of a round.
func eachDraft(round int, f func(context, key string) error) error {
	for i := range draftsOpen {
		if err := f(contextID(appendPrefix, i%appendContexts), fmt.Sprintf("%d-%d", round, i)); err != nil {
			return err
		}
	}
	return nil
}
