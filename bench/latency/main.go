// Command latency measures what clients notice of maintenance and faults. It starts three nodes on
// loopback and runs agent turns at a fixed rate: append 6 KB, then read the window. A third into
// the run an event happens. Each event gets a new cluster.
//
//	go run ./bench/latency    # all events, and again with 2 ms between the nodes
//	go run ./bench/latency -delays 0 -duration 30s none stop
//
// The events are none, stop (SIGTERM), rolling (a restart of each node in turn), backup, kill
// (SIGKILL) and freeze (SIGSTOP). Results are also given as ratios to an earlier none. Retries
// count server errors and broken connections, but not refused ones. A node gets requests until it
// has exited, and after a restart once it is ready. FASTPACA_BIN names a server to use instead of
// building one.
//
// Other events leave one node sick: slow (200 ms away), throttle (runs for 100 ms in 400), flap
// (freezes for 1.5 s in 9.5) and cut (one broken link). Turns go through the other two, and count
// from 30 s after the fault began. Their baseline is the event healthy.
//
// The last events break the disk of one node: reads-hang, disk-slow (each operation takes 300 ms) and
// disk-hangs. Their baseline is disk-sound. All chats are idle at first, every tenth turn begins with
// a list, and requests go through all ready nodes. They always build and run jepsen/faulty.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/fastpaca/context-store/bench/report"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// settleTime lets the work of filling the conversations end before the measurement.
const settleTime = time.Second

var allEvents = slices.Concat([]string{"none", "stop", "rolling", "backup", "kill", "freeze"}, sickEvents, diskEvents)

type options struct {
	rate, contexts, tokens int
	duration, delay        time.Duration
}

func main() {
	var opt options
	flag.IntVar(&opt.rate, "rate", 200, "turns per second")
	flag.IntVar(&opt.contexts, "contexts", 500, "conversations")
	flag.IntVar(&opt.tokens, "tokens", 32_000, "budget of a window")
	flag.DurationVar(&opt.duration, "duration", 8*time.Second, "length of a run; it goes on until its event has ended")
	delays := flag.String("delays", "0,2ms", "round-trip times to add between nodes; the events run once for each")
	flag.Parse()
	if err := run(opt, *delays, flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func run(opt options, delayList string, events []string) error {
	var delays []time.Duration
	for text := range strings.SplitSeq(delayList, ",") {
		delay, err := time.ParseDuration(text)
		if err != nil {
			return fmt.Errorf("-delays: %w", err)
		}
		delays = append(delays, delay)
	}
	if opt.rate < 1 || opt.contexts < 1 || opt.tokens < 1 {
		return errors.New("-rate, -contexts and -tokens must be at least 1")
	}
	if len(events) == 0 {
		events = allEvents
	}
	for _, event := range events {
		if !slices.Contains(allEvents, event) {
			return fmt.Errorf("unknown event %q; use %v", event, allEvents)
		}
	}
	dir, err := os.MkdirTemp("", "fastpaca-latency")
	if err != nil {
		return err
	}
	binary, err := proc.Binary(dir)
	if err != nil {
		return err
	}
	for _, delay := range delays {
		fmt.Printf("\nWith %v added between the nodes:\n\n%s", delay, report.Markdown(tableHead, nil))
		opt.delay = delay
		if err := compare(opt, binary, dir, events); err != nil {
			return err
		}
	}
	return os.RemoveAll(dir)
}

// compare measures each event and prints its row of a Markdown table.
func compare(opt options, binary, dir string, events []string) error {
	var baseline *result
	for _, event := range events {
		data := filepath.Join(dir, event)
		r, err := measure(opt, binary, data, event)
		if err != nil {
			return fmt.Errorf("%s: %w (the logs are in %s)", event, err, data)
		}
		if event == "none" || event == "healthy" || event == "disk-sound" {
			baseline = r
		}
		fmt.Print(report.MarkdownRow(r.row(event, baseline)))
		if err := os.RemoveAll(data); err != nil {
			return err
		}
	}
	return nil
}

// measure runs turns on a new cluster while an event happens.
func measure(opt options, binary, dir, event string) (*result, error) {
	if slices.Contains(diskEvents, event) {
		return measureDisk(opt, dir, event)
	}
	sick := slices.Contains(sickEvents, event)
	c := &cluster{binary: binary, dir: dir, delay: opt.delay}
	defer c.close()
	if err := c.start(opt.delay > 0 || sick); err != nil {
		return nil, err
	}
	addrs := c.addrs()
	if event == "freeze" || sick {
		// A load balancer would leave the frozen node out. Its shards still need new leaders.
		addrs = addrs[:len(addrs)-1]
	}
	l := newLoad(opt, addrs, c.isUnready)
	if err := l.fill(); err != nil {
		return nil, err
	}
	time.Sleep(settleTime)
	if sick {
		return measureSick(c, l, event)
	}

	var began, ended time.Time
	var eventErr error
	running, finish := context.WithCancel(context.Background())
	go func() {
		defer finish()
		end := time.After(opt.duration)
		time.Sleep(opt.duration / 3)
		began = time.Now()
		eventErr = c.cause(event)
		ended = time.Now()
		<-end
	}()
	turns, err := l.run(running)
	if err = errors.Join(err, eventErr); err != nil {
		return nil, err
	}
	if event == "backup" {
		// A short backup would hide in the percentiles of the whole run.
		turns = slices.DeleteFunc(turns, func(t turn) bool { return t.due.Before(began) || t.due.After(ended) })
	}
	return summarize(turns, l.retries.Load(), ended.Sub(began))
}

// cause makes an event happen, and returns when it is over.
func (c *cluster) cause(event string) error {
	last := c.nodes[len(c.nodes)-1]
	switch event {
	case "stop":
		return last.stop()
	case "kill":
		last.kill()
	case "freeze":
		return last.child.Signal(syscall.SIGSTOP)
	case "rolling":
		for _, n := range c.nodes {
			if err := n.restart(); err != nil {
				return err
			}
		}
	case "backup":
		backup := exec.Command(c.binary, "backup", filepath.Join(c.dir, "backup"), "--addr", "http://"+c.addrs()[0])
		if out, err := backup.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	return nil
}
