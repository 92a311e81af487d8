package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/bench/hist"
	"github.com/fastpaca/context-store/bench/report"
	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// replaceScenario runs only where -only names it, because it writes many gigabytes.
var replaceScenario = scenario{
	"replace", "replace one of three filled nodes under write load; only with -only replace", 900, 900, replace,
}

const (
	loadWriters       = 16
	loadPause         = 40 * time.Millisecond // 400 appends a second in all
	loadConversations = 1000
	// targetSize is the number of conversations (6 GB) that the targets are set for. Smaller stores
	// report the same figures without targets.
	targetSize = 100_000
)

// smallMachine gives a server the memory limits that it would choose on a machine with 4 GB.
var smallMachine = []string{"GOMEMLIMIT=2800MiB", "FASTPACA_MEMORY_LIMIT_BYTES=2400000000"}

// replaceOptions are the flags of the scenario.
type replaceOptions struct {
	conversations int
	rest, timeout time.Duration
}

func (o *replaceOptions) register(fs *flag.FlagSet) {
	fs.IntVar(&o.conversations, "conversations", targetSize, "replace: the size of the store, in conversations of 63 KB")
	fs.DurationVar(&o.rest, "rest", 10*time.Second, "replace: the idle time after filling")
	fs.DurationVar(&o.timeout, "timeout", 30*time.Minute, "replace: the longest wait for the new node")
}

// replace fills three nodes, kills one and starts it again with an empty disk, while clients append
// through the other two.
func replace(b *bench) error {
	o := b.opt.replace
	if o.conversations < 1 {
		return errors.New("-conversations must be at least 1")
	}
	f, err := newFiller(b)
	if err != nil {
		return err
	}
	b.stepOf(0.6, "filling three nodes")
	cluster, err := b.startCluster(b.share(), smallMachine...)
	if err != nil {
		return err
	}
	if err := errors.Join(f.grow(cluster, o.conversations), sleep(b.ctx, o.rest)); err != nil {
		return err
	}
	f.figure("stored", "messages stored", float64(f.bytes.Load())/1e6, "MB")
	f.figure("rejected", "writes of the fill that were retried after 503", float64(f.rejected.Load()), "")

	b.stepOf(0.4, "replacing a node")
	nodes := cluster.nodes()
	writes := startWriteLoad(f, nodes[:2])
	fresh, err := f.replaceNode(nodes[2], nodes[0])
	writes.stop()
	if err != nil {
		return err
	}
	f.figure("writes", "writes acknowledged meanwhile", float64(writes.took.Count()), "")
	f.figure("failed", "writes that failed despite the client's retries", float64(len(writes.failures)), "", atMost(0))
	f.figure("retried", "requests that the client retried", float64(writes.retried.Load()), "")
	f.figure("write.p99", "write latency with retries, p99", 1e3*writes.took.Quantile(0.99).Seconds(), "ms")
	f.figure("write.max", "write latency with retries, maximum", 1e3*writes.took.Max().Seconds(), "ms")
	if len(writes.failures) > 0 {
		b.note("the first write that failed: %v", writes.failures[0])
	}
	return writes.check(b, fresh)
}

// figure reports a value. It is also printed at once, since a run is long and
// one that fails has no report.
func (f *filler) figure(id, what string, value float64, unit string, goal ...target) {
	id = fmt.Sprintf("%s.%d.%s", f.cur.name, f.count, id)
	what = fmt.Sprintf("%d conversations: %s", f.count, what)
	fmt.Fprintf(os.Stderr, "%s: %s\n", what, report.Number(value, unit))
	if len(goal) > 0 && f.count >= targetSize {
		f.claim(id, what, []float64{value}, unit, goal[0])
	} else {
		f.rep.Fact(id, what, value, unit)
	}
}

// replaceNode replaces old with an empty node of the same name, and waits until observer reports
// that node as a voter of every shard.
func (f *filler) replaceNode(old, observer *server) (*server, error) {
	ctx, cancel := context.WithTimeout(f.ctx, f.opt.replace.timeout)
	defer cancel()
	status := &client.Client{Addr: "http://" + observer.Addr.String()}
	before, err := status.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	old.Kill()
	if err := os.RemoveAll(old.data); err != nil {
		return nil, err
	}
	start := time.Now()
	fresh, err := f.launch(f.path("data"), old.Addr, old.env...)
	if err != nil {
		return nil, err
	}
	for {
		now, err := status.Cluster(ctx)
		if err == nil && replaced(before, now) {
			break
		}
		if !fresh.Alive() {
			return nil, fmt.Errorf("the new node has exited:\n%s", tail(fresh.log))
		}
		if err := errors.Join(err, sleep(ctx, 250*time.Millisecond)); err != nil {
			return nil, fmt.Errorf("the new node is not a voter of every shard (see -timeout): %w", err)
		}
	}
	f.figure("time", "from an empty disk to a voter of every shard", time.Since(start).Seconds(), "s")
	io, ioErr := proc.Disk(fresh.PID())
	disk, diskErr := proc.Allocated(fresh.data)
	mem, memErr := proc.Mem(fresh.PID())
	if err := errors.Join(ioErr, diskErr, memErr); err != nil {
		return nil, err
	}
	// The kernel keeps one count for both, so this is an upper bound of the transfer.
	f.figure("read", "read by the new node, from the network and its own files", float64(io.ReadChars)/1e6, "MB")
	f.figure("written", "written by the new node", float64(io.WriteChars)/1e6, "MB")
	f.figure("disk", "disk in use on the new node", float64(disk)/1e6, "MB")
	f.figure("memory", "peak resident memory of the new node", float64(mem.HWM)/1e6, "MB", atMost(4000))
	return fresh, f.awaitReady(fresh, start)
}

// replaced reports whether a node that before does not have votes in every shard.
func replaced(before, now *client.Cluster) bool {
	known := map[int64]bool{}
	for _, n := range before.Nodes {
		known[n.ID] = true
	}
	for _, n := range now.Nodes {
		// For a shard without a leader, Replicas counts the planned voters.
		if !known[n.ID] && n.Replicas == now.Shards.Count {
			return now.Shards.WithLeader == now.Shards.Count && now.Shards.Moving == 0
		}
	}
	return false
}

// writeLoad appends to stored conversations at a steady rate, with the Go client's default retries.
type writeLoad struct {
	transport http.RoundTripper
	retried   atomic.Int64
	stop      func() // waits for the writes in flight

	mu       sync.Mutex
	acked    map[string]uint64 // by conversation
	failures []error
	took     hist.H
}

func startWriteLoad(f *filler, nodes []*server) *writeLoad {
	var writers sync.WaitGroup
	running, cancel := context.WithCancel(f.ctx)
	l := &writeLoad{transport: f.pool.Transport, acked: map[string]uint64{}, stop: func() { cancel(); writers.Wait() }}
	active := min(loadConversations, f.count)
	for w := range loadWriters {
		store := &client.Client{Addr: "http://" + nodes[w%len(nodes)].Addr.String(), HTTPClient: &http.Client{Transport: l}}
		texts := newWriter(uint64(w))
		writers.Go(func() {
			for i := w; sleep(running, loadPause) == nil; i += loadWriters {
				id, start := contextID(storedPrefix, i%active*(f.count/active)), time.Now()
				_, err := store.Conversation(id).Append(f.ctx, json.RawMessage(texts.message(nil)), nil)
				l.record(id, time.Since(start), err)
			}
		})
	}
	return l
}

// RoundTrip counts the requests that fail.
func (l *writeLoad) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := l.transport.RoundTrip(r)
	if err != nil || resp.StatusCode >= http.StatusBadRequest {
		l.retried.Add(1)
	}
	return resp, err
}

func (l *writeLoad) record(id string, took time.Duration, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failures = append(l.failures, err)
		return
	}
	l.acked[id]++
	l.took.Record(took)
}

// check fails unless s serves every conversation that was written to, with all its messages. A
// failed write may have been stored too.
func (l *writeLoad) check(b *bench, s *server) error {
	for id, acked := range l.acked {
		last, err := b.lastSeq(s, id)
		if err != nil {
			return err
		}
		if want := storedMessages + acked; last < want || last > want+uint64(len(l.failures)) {
			return fmt.Errorf("%s has %d messages, %d were acknowledged", id, last, want)
		}
		body, err := b.call(s, http.MethodGet, messagesPath(id)+"?limit=10000", nil, http.StatusOK)
		if err != nil {
			return err
		}
		if err := checkRun(body, 1, int(last)); err != nil {
			return fmt.Errorf("%s on the new node: %w", id, err)
		}
	}
	return nil
}
