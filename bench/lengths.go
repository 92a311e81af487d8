package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/fastpaca/context-store/bench/chart"
	"github.com/fastpaca/context-store/bench/hist"
	"github.com/fastpaca/context-store/bench/load"
	"github.com/fastpaca/context-store/bench/report"
)

const (
	// lengthsRate leaves a server idle most of the time, so that no request waits for another.
	lengthsRate = 250
	// lengthsRounds are many and short: a disk or a neighbour that is busy for a second hits
	// all lengths alike, and hardly counts in the quantiles over all rounds.
	lengthsRounds = 20
	lengthsWindow = 240 * time.Millisecond
	lengthsWarmup = 20 * time.Millisecond
	// lengthsTail is the number of newest messages that are equal at all lengths.
	lengthsTail = 1000
	// lengthsFillers is the number of connections that fill a history. All batches go to one
	// shard, and more of them at once can cost it its leader on a busy machine.
	lengthsFillers = 2
	// defaultWindow is what the default policy keeps of messages of messageBytes.
	defaultWindow = 200
)

// Names of the lines in the chart.
const (
	oneNode    = "one node"
	threeNodes = "three nodes"
	lineFloor  = "floor"
)

// Kinds of requests, as the panels of the chart are called.
const (
	readWindow    = "Read the window"
	appendMessage = "Append a message"
)

// lengthCase is one figure of the chart.
type lengthCase struct {
	kind, line string
	length     int
}

// lengthStore is a server that holds contexts of each length.
type lengthStore struct {
	*server
	line     string
	appended map[int]uint64 // messages by measured requests, for each length
}

// lengthRun measures requests by the length of the history.
type lengthRun struct {
	*bench
	lengths        []int
	rounds         int
	stores         []*lengthStore
	plain, durable *server                // floors
	got            map[lengthCase]*hist.H // of all rounds
}

// lengths: the time of a window read and of an append at histories from 10 to 1 million messages,
// on one node and on three. One connection at a fixed rate shows the latency and not a queue. The
// lengths take turns, so that noise hits all of them.
func lengths(b *bench) error {
	l := &lengthRun{
		bench: b, lengths: []int{10, 1000, 100_000, 1_000_000}, rounds: b.pickInt(lengthsRounds, 3),
		got: map[lengthCase]*hist.H{},
	}
	if b.opt.quick {
		l.lengths = l.lengths[:3]
	}
	one, err := b.startOurs("")
	if err != nil {
		return err
	}
	three, err := b.startCluster(b.share())
	if err != nil {
		return err
	}
	l.stores = []*lengthStore{{one, oneNode, map[int]uint64{}}, {three, threeNodes, map[int]uint64{}}}
	if l.plain, err = b.startFloor(); err != nil {
		return err
	}
	if l.durable, err = b.readyDurable(false); err != nil {
		return err
	}
	if err := l.measureAll(); err != nil {
		return err
	}
	return l.publish()
}

func (l *lengthRun) measureAll() error {
	for _, s := range l.stores {
		for _, n := range l.lengths {
			l.stepOf(0.25/float64(len(l.stores)*len(l.lengths)), "a history of %d messages, %s", n, s.line)
			if err := l.fillLength(s, n); err != nil {
				return err
			}
		}
		for _, node := range s.nodes() {
			if err := l.settle(node, 10*time.Second); err != nil {
				return err
			}
		}
	}
	for round := range l.rounds {
		for i := range l.lengths {
			n := l.lengths[(round+i)%len(l.lengths)] // each is the first in its turn
			l.stepOf(0.7/float64(l.rounds*len(l.lengths)), "round %d of %d, history of %d", round+1, l.rounds, n)
			if err := l.measureLength(n, round); err != nil {
				return err
			}
		}
	}
	l.stepOf(0.05, "counting the messages")
	for _, s := range l.stores {
		for _, n := range l.lengths {
			contexts := l.contexts(n)
			if err := l.checkSeqs(s.server, lengthPrefix(n), contexts, uint64(contexts*n)+s.appended[n]); err != nil {
				return fmt.Errorf("%s, history of %d: %w", s.line, n, err)
			}
		}
	}
	return nil
}

func lengthPrefix(n int) string { return fmt.Sprintf("length%d", n) }

// contexts is the number of contexts with n messages. Measured appends may add a tenth to a
// history, so short ones need many contexts. Of several, the first gets none and is read.
func (l *lengthRun) contexts(n int) int {
	appends := float64(l.rounds) * lengthsRate * (lengthsWindow + clusterNodes*lengthsWarmup).Seconds()
	if most := float64(n) / 10; appends > most {
		return 2 + int(appends/most)
	}
	return 1
}

// fillLength makes the contexts with n messages.
func (l *lengthRun) fillLength(s *lengthStore, n int) error {
	prefix, contexts := lengthPrefix(n), l.contexts(n)
	if err := l.putContexts(s.server, prefix, contexts, `{}`); err != nil {
		return err
	}
	if older := n / lengthsTail; older > 1 {
		if err := l.fillBatches(s.server, prefix, contexts, lengthsTail, contexts*(older-1), lengthsFillers); err != nil {
			return err
		}
	}
	w := newWriter(1)
	for range lengthsTail - min(n, lengthsTail) {
		w.message(nil)
	}
	_, tail, _ := strings.Cut(string(w.batch(nil, s.Addr, "", min(n, lengthsTail))), "\r\n\r\n")
	return l.send(s.server, &load.Plan{
		Conns: min(contexts, lengthsFillers), Status: http.StatusCreated, Count: uint64(contexts),
		Build: func(i uint64, buf []byte) []byte {
			buf = requestHead(buf, s.Addr, http.MethodPost, messagesPath(contextID(prefix, int(i))), len(tail))
			return append(buf, tail...)
		},
	})
}

// measureLength measures all servers once at histories of n messages.
func (l *lengthRun) measureLength(n, round int) error {
	path := contextPath(contextID(lengthPrefix(n), 0)) + "/context"
	var window []byte
	for _, s := range l.stores {
		var err error
		if window, err = l.checkedWindow(s, path, n); err != nil {
			return fmt.Errorf("%s, GET %s: %w", s.line, path, err)
		}
		if err := l.measureRead(s.server, s.line, path, n, round, len(window)); err != nil {
			return err
		}
	}
	if err := l.answerWith(l.plain, http.StatusOK, window); err != nil {
		return err
	}
	if err := l.measureRead(l.plain, lineFloor, path, n, round, len(window)); err != nil {
		return err
	}
	for _, s := range l.stores {
		sent, err := l.measureAppend(s.server, s.line, n, round, s.appended[n])
		if err != nil {
			return err
		}
		s.appended[n] += sent
	}
	_, err := l.measureAppend(l.durable, lineFloor, n, round, 0)
	return err
}

// checkedWindow reads a window and wants the newest messages in it, as many as the policy keeps.
func (l *lengthRun) checkedWindow(s *lengthStore, path string, n int) ([]byte, error) {
	last := n
	if l.contexts(n) == 1 {
		last += int(s.appended[n])
	}
	window, err := l.call(s.server, http.MethodGet, path, nil, http.StatusOK)
	if err != nil {
		return nil, err
	}
	size := min(last, defaultWindow)
	return window, checkRun(window, last-size+1, size)
}

// measureRead wants size bytes in each answer: the window that was checked before.
func (l *lengthRun) measureRead(s *server, line, path string, n, round, size int) error {
	res, err := l.atEachNode(s, lengthCase{readWindow, line, n}, round, load.Plan{
		Status: http.StatusOK, Requests: [][]byte{request(s.Addr, http.MethodGet, path, nil)},
	})
	if err == nil && res.BodyBytes != res.Requests*uint64(size) {
		err = fmt.Errorf("%s, GET %s: %d answers have %d bytes, want %d each", line, path, res.Requests, res.BodyBytes, size)
	}
	return err
}

// measureAppend returns the number of messages that it has appended, after so many before.
func (l *lengthRun) measureAppend(s *server, line string, n, round int, before uint64) (uint64, error) {
	w, prefix, next := newWriter(uint64(round)+2), lengthPrefix(n), before
	others := uint64(l.contexts(n) - 1)
	res, err := l.atEachNode(s, lengthCase{appendMessage, line, n}, round, load.Plan{
		Status: http.StatusCreated,
		Build: func(_ uint64, buf []byte) []byte {
			at := 0
			if others > 0 {
				at = 1 + int(next%others)
			}
			next++
			return w.single(buf, s.Addr, contextID(prefix, at))
		},
	})
	return res.Total, err
}

// atEachNode runs the plan with one connection to each node in turn: an answer takes longer where
// another node leads the shard, and so the nodes have equal parts in the result.
func (l *lengthRun) atEachNode(s *server, c lengthCase, round int, p load.Plan) (all load.Result, err error) {
	addrs := s.addrs()
	p.Conns, p.Rate, p.Stop = 1, lengthsRate, l.ctx.Done()
	p.Warmup, p.Duration = lengthsWarmup, lengthsWindow/time.Duration(len(addrs))
	for _, p.Addr = range addrs {
		var res load.Result
		if err := load.Run(&p, &res); err != nil {
			return all, l.explain(s, err)
		}
		all.Latency.Add(&res.Latency)
		all.Requests, all.Total, all.BodyBytes = all.Requests+res.Requests, all.Total+res.Total, all.BodyBytes+res.BodyBytes
		all.Elapsed, all.Backlog = all.Elapsed+res.Elapsed, max(all.Backlog, res.Backlog)
	}
	l.rep.Rounds = append(l.rep.Rounds, report.Round{
		Scenario: l.cur.name, Case: fmt.Sprintf("%s, history of %d", c.kind, c.length), Server: s.kind, Round: round, Conns: 1,
		Requests: all.Requests, Seconds: all.Elapsed.Seconds(), PerSecond: all.PerSecond(), BodyBytes: all.BodyBytes,
		P50: microseconds(&all.Latency, 0.5), P99: microseconds(&all.Latency, 0.99), P999: microseconds(&all.Latency, 0.999),
		Max: microseconds(&all.Latency, 1), OpenRate: p.Rate, OpenBehind: all.Backlog,
	})
	if l.got[c] == nil {
		l.got[c] = &hist.H{}
	}
	l.got[c].Add(&all.Latency)
	return all, nil
}

func microseconds(h *hist.H, quantile float64) float64 { return float64(h.Quantile(quantile)) / 1e3 }

// publish reports the figures, and writes them as a table and a chart.
func (l *lengthRun) publish() error {
	var lines []string
	for _, s := range l.stores {
		lines = append(lines, s.line)
	}
	lines = append(lines, lineFloor)
	head := []string{"messages"}
	picture := chart.Lines{
		Title:  "Time of a request by the length of the history",
		Note:   fmt.Sprintf("%d requests a second over one connection. Floor: a server that answers with the same bytes, after it has written an append to the disk.", lengthsRate),
		XTitle: "messages in the context", YTitle: "µs", LogY: true,
	}
	rows := make([][]string, len(l.lengths))
	for i, n := range l.lengths {
		picture.X = append(picture.X, float64(n))
		rows[i] = []string{strings.TrimSuffix(report.Number(float64(n), ""), ".0")}
	}
	for _, kind := range []string{readWindow, appendMessage} {
		panel := chart.Panel{Title: kind}
		for _, name := range lines {
			head = append(head, strings.ToLower(strings.Fields(kind)[0])+", "+name)
			line := chart.Line{Name: name}
			for i, n := range l.lengths {
				h := l.got[lengthCase{kind, name, n}]
				p50, p99 := microseconds(h, 0.5), microseconds(h, 0.99)
				line.P50, line.P99 = append(line.P50, p50), append(line.P99, p99)
				rows[i] = append(rows[i], report.Number(p50, "")+" / "+report.Number(p99, ""))
			}
			panel.Lines = append(panel.Lines, line)
		}
		picture.Panels = append(picture.Panels, panel)
	}
	l.rep.Table(fmt.Sprintf("Requests by the length of the history, %d a second over one connection (p50 / p99, us)", lengthsRate), head...)
	for _, row := range rows {
		l.rep.Row(row...)
	}
	svg, err := picture.SVG()
	if err != nil {
		return err
	}
	return l.writeFiles("lengths", report.Markdown(head, rows), svg)
}

// writeFiles puts a table for PERF.md beside the results, and its chart where -charts says.
func (b *bench) writeFiles(name, table string, svg []byte) error {
	for path, data := range map[string][]byte{
		filepath.Join(filepath.Dir(b.opt.out), name+".md"): []byte(table),
		filepath.Join(b.opt.charts, name+".svg"):           svg,
	} {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, data, 0o644); err != nil {
			return err
		}
	}
	return nil
}
