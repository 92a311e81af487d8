package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/fastpaca/context-store/bench/hist"
	"github.com/fastpaca/context-store/bench/report"
	"github.com/fastpaca/context-store/internal/proc"
)

// storageScenario runs only where -only names it, because it writes many gigabytes.
var storageScenario = scenario{
	"storage", "disk, restart, purge and expiry of a store of idle conversations; only with -only storage", 600, 600, storage,
}

const (
	// targetSize is the number of conversations (6 GB) that the targets are set for. Smaller stores
	// report the same figures without targets.
	targetSize = 100_000
	// firstWindows is the number of idle conversations whose window is read at each size.
	firstWindows = 1000
)

// smallMachine gives a server the memory limits that it would choose on a machine with 4 GB.
var smallMachine = []string{"GOMEMLIMIT=2800MiB", "FASTPACA_MEMORY_LIMIT_BYTES=2400000000"}

// storageOptions are the flags of the scenarios storage and replace.
type storageOptions struct {
	sizes    []int // of the store, in conversations, ascending
	rest     time.Duration
	expiries int
	timeout  time.Duration
}

func (o *storageOptions) register(fs *flag.FlagSet) {
	o.sizes = []int{targetSize / 10, targetSize}
	fs.Func("conversations", "storage: the `sizes` that the store grows to, in conversations of 63 KB; "+
		"replace uses the last (default 10000,100000)", o.parseSizes)
	fs.DurationVar(&o.rest, "rest", 10*time.Second, "storage, replace: the idle time after filling, and before each later step")
	fs.IntVar(&o.expiries, "expiries", 120, "storage: expire one conversation a second for so many `seconds`; 0: none")
	fs.DurationVar(&o.timeout, "timeout", 30*time.Minute, "storage, replace: the longest wait for a receipt or a new node")
}

func (o *storageOptions) parseSizes(list string) error {
	const step = 100 // leaves conversations for each measurement
	o.sizes = nil
	last := 0
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < last+step {
			return fmt.Errorf("want numbers that rise by %d or more, such as 10000,100000", step)
		}
		o.sizes, last = append(o.sizes, n), n
	}
	return nil
}

// storageBench measures one node. Bytes read and written are those of the server's system calls, so
// the page cache does not hide them; it stays warm.
type storageBench struct {
	*filler
	node *server
	rng  *rand.Rand
	used map[int]bool // conversations that a measurement has read or purged

	written    int64         // by all fills
	peak       int64         // resident memory, over all processes
	firstStart time.Duration // at the first size
}

// storage grows one store to each size, and measures what should not depend on the size.
func storage(b *bench) error {
	f, err := newFiller(b)
	if err != nil {
		return err
	}
	sb := &storageBench{filler: f, rng: rand.New(rand.NewPCG(1, 2)), used: map[int]bool{}}
	if sb.node, err = b.startOurs("", smallMachine...); err != nil {
		return err
	}
	o := b.opt.storage
	for _, size := range o.sizes {
		b.stepOf(0.8/float64(len(o.sizes)), "%d conversations", size)
		if err := sb.fillTo(size); err != nil {
			return err
		}
		for _, step := range []func() error{sb.diskInUse, sb.restart, sb.readIdle, sb.purgeOne} {
			if err := step(); err != nil {
				return b.explain(sb.node, err)
			}
		}
	}
	if o.expiries > 0 {
		b.stepOf(0.2, "%d expiries", o.expiries)
		if err := sb.expire(o.expiries); err != nil {
			return b.explain(sb.node, err)
		}
	}
	if err := sb.notePeak(); err != nil {
		return err
	}
	sb.figure("memory", "peak resident memory of the whole run", float64(sb.peak)/1e6, "MB", atMost(4000))
	return nil
}

// figure reports a value for the current size. It is also printed at once, since a run is long and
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

// fillTo grows the store and lets it rest.
func (sb *storageBench) fillTo(size int) error {
	var took time.Duration
	written, err := sb.writtenBy(func() error {
		start := time.Now()
		err := sb.grow(sb.node, size)
		took = time.Since(start)
		return errors.Join(err, sleep(sb.ctx, sb.opt.storage.rest))
	})
	if err != nil {
		return err
	}
	sb.written += written
	stored := float64(sb.bytes.Load())
	sb.figure("stored", "messages stored", stored/1e6, "MB")
	sb.figure("fill", "time to grow to this size", took.Seconds(), "s")
	sb.figure("rejected", "writes retried after 503 so far", float64(sb.rejected.Load()), "")
	sb.figure("written", "bytes written per byte stored", float64(sb.written)/stored, "x", atMost(2.5))
	return sb.reportParked("rest", "after the rest")
}

// writtenBy returns the bytes that the server writes during step.
func (sb *storageBench) writtenBy(step func() error) (int64, error) {
	before, err := proc.Disk(sb.node.PID())
	if err != nil {
		return 0, err
	}
	if err := step(); err != nil {
		return 0, err
	}
	after, err := proc.Disk(sb.node.PID())
	return after.WriteChars - before.WriteChars, err
}

// reportParked reports how many conversations have left memory, which other figures depend on.
func (sb *storageBench) reportParked(id, when string) error {
	metrics, err := sb.call(sb.node, http.MethodGet, "/metrics", nil, http.StatusOK)
	if err != nil {
		return err
	}
	parked, _ := sampleSum(string(metrics), "fastpaca_shard_contexts_parked")
	sb.figure("parked."+id, "on disk only "+when, 100*parked/float64(sb.count), "%")
	return nil
}

func (sb *storageBench) diskInUse() error {
	entries, err := os.ReadDir(sb.node.data)
	if err != nil {
		return err
	}
	var total int64
	for _, e := range entries {
		n, err := proc.Allocated(filepath.Join(sb.node.data, e.Name()))
		if err != nil {
			return err
		}
		if total += n; e.IsDir() {
			sb.figure("disk."+e.Name(), "disk in use in "+e.Name()+"/", float64(n)/1e6, "MB")
		}
	}
	sb.figure("disk", "disk in use", float64(total)/1e6, "MB", atMost(3500*float64(sb.count)/targetSize))
	return nil
}

func (sb *storageBench) notePeak() error {
	m, err := proc.Mem(sb.node.PID())
	sb.peak = max(sb.peak, m.HWM)
	return err
}

// restart kills the server and starts it once: a second start could profit from the first.
func (sb *storageBench) restart() error {
	if err := sb.notePeak(); err != nil {
		return err
	}
	sb.figure("memory.fill", "peak resident memory so far", float64(sb.peak)/1e6, "MB")
	sb.node.Kill()
	node, err := sb.startOurs(sb.node.data, sb.node.env...)
	if err != nil {
		return err
	}
	sb.node = node
	io, err := proc.Disk(node.PID())
	if err != nil {
		return err
	}
	sb.figure("start", "start after kill -9", node.took.Seconds(), "s")
	sb.figure("start.read", "read by that start", float64(io.ReadChars)/1e6, "MB", atMost(500))
	if sb.firstStart == 0 {
		sb.firstStart = node.took
	} else {
		sb.figure("start.ratio", "time of that start, relative to the first size", float64(node.took)/float64(sb.firstStart), "x", atMost(1.5))
	}
	return sleep(sb.ctx, sb.opt.storage.rest)
}

// pickOld returns the ids of up to n random conversations from the older half of the store that no
// measurement has used.
func (sb *storageBench) pickOld(n int) (ids []string) {
	for _, i := range sb.rng.Perm(sb.count / 2) {
		if len(ids) < n && !sb.used[i] {
			sb.used[i] = true
			ids = append(ids, contextID(storedPrefix, i))
		}
	}
	return ids
}

// readIdle reads the windows of conversations that nothing has touched since the start, one by one.
func (sb *storageBench) readIdle() error {
	if err := sb.reportParked("start", "after the start"); err != nil {
		return err
	}
	var took hist.H
	for _, id := range sb.pickOld(min(firstWindows, sb.count/10)) {
		start := time.Now()
		body, err := sb.call(sb.node, http.MethodGet, contextPath(id)+"/context", nil, http.StatusOK)
		if err != nil {
			return err
		}
		took.Record(time.Since(start))
		if err := checkRun(body, 1, storedMessages); err != nil {
			return fmt.Errorf("the window of %s: %w", id, err)
		}
	}
	sb.figure("window.p50", "first window of an idle conversation, p50", 1e3*took.Quantile(0.5).Seconds(), "ms")
	sb.figure("window.p99", "first window of an idle conversation, p99", 1e3*took.Quantile(0.99).Seconds(), "ms", atMost(5))
	return nil
}
