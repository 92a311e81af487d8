package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

// diskEvents break the disk of the last node. The first is their baseline.
var diskEvents = []string{"disk-sound", "reads-hang", "disk-slow", "disk-hangs"}

// diskCommands has their commands for jepsen/faulty.
var diskCommands = map[string][]string{
	"reads-hang": {"reads 1h"},
	"disk-slow":  {"reads 300ms", "slow 300ms"},
	"disk-hangs": {"reads 1h", "hang"},
}

const (
	// readyEvery is how often the load balancer looks at the last node.
	readyEvery = 2 * time.Second
	// listEvery is how many turns there are for each list.
	listEvery = 10
)

// measureDisk runs turns and lists in idle chats through all ready nodes. They count from the moment
// of the fault.
func measureDisk(opt options, dir, event string) (*result, error) {
	binary := filepath.Join(filepath.Dir(dir), "faulty")
	build := exec.Command("go", "build", "-o", binary, "github.com/fastpaca/context-store/jepsen/faulty")
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go build: %w\n%s", err, out)
	}
	c := &cluster{binary: binary, dir: dir, delay: opt.delay, faulty: true}
	defer c.close()
	if err := c.start(opt.delay > 0); err != nil {
		return nil, err
	}
	l := newLoad(opt, c.addrs(), c.isUnready)
	l.lists = true
	if err := l.fill(); err != nil {
		return nil, err
	}
	for _, n := range c.nodes {
		if err := n.awaitIdle(opt.contexts); err != nil {
			return nil, err
		}
	}
	last := c.nodes[len(c.nodes)-1]
	for _, command := range diskCommands[event] {
		if err := last.obey(command); err != nil {
			return nil, err
		}
	}
	running, finish := context.WithTimeout(context.Background(), opt.duration)
	defer finish()
	var balancer sync.WaitGroup
	balancer.Go(func() { last.watchReadiness(running) })
	turns, err := l.run(running)
	balancer.Wait()
	if err != nil {
		return nil, err
	}
	return summarize(turns, l.retries.Load(), opt.duration)
}

// faultyEnv returns the settings of a node whose disk can be broken, and whose chats soon leave memory.
func (n *node) faultyEnv() []string {
	return []string{"FASTPACA_FAULTS_SOCKET=" + n.socket(), "FASTPACA_PARK_AFTER_MS=5000"}
}

func (n *node) socket() string { return filepath.Join(n.cluster.dir, n.name+".sock") }

// obey sends a command to the node's disk.
func (n *node) obey(command string) error {
	conn, err := net.Dial("unix", n.socket())
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := fmt.Fprintln(conn, command); err != nil {
		return err
	}
	response, err := io.ReadAll(conn)
	if string(response) != "ok\n" {
		return errors.Join(fmt.Errorf("%s: %q", command, response), err)
	}
	return nil
}

// get returns a status of 0 without a response.
func (n *node) get(path string) (status int, body []byte) {
	status, body, err := fasthttp.GetTimeout(nil, "http://"+n.listen.String()+path, readyEvery)
	if err != nil {
		return 0, nil
	}
	return status, body
}

// awaitIdle waits until so many chats are on disk only.
func (n *node) awaitIdle(chats int) error {
	want := fmt.Appendf(nil, "\nfastpaca_shard_contexts_parked %d\n", chats)
	for end := time.Now().Add(2 * nodeWait); time.Now().Before(end); time.Sleep(time.Second) {
		if _, metrics := n.get("/metrics"); bytes.Contains(metrics, want) {
			return nil
		}
	}
	return fmt.Errorf("the chats of %s do not leave memory", n.name)
}

func (n *node) watchReadiness(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(readyEvery) {
		status, _ := n.get("/health/ready")
		n.unready.Store(status != fasthttp.StatusOK)
	}
}
