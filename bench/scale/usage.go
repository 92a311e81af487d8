package main

import (
	"errors"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// usage is what a node has used since its start.
type usage struct {
	cpu    time.Duration
	memory proc.Memory
	// written counts the bytes of all write calls, less the responses.
	written int64
}

func (n *node) usage() (usage, error) {
	sent, sentErr := n.metric("fastpaca_http_sent_bytes_total")
	cpu, cpuErr := proc.CPU(n.PID())
	memory, memoryErr := proc.Mem(n.PID())
	moved, movedErr := proc.Disk(n.PID())
	return usage{cpu, memory, moved.WriteChars - int64(sent)}, errors.Join(sentErr, cpuErr, memoryErr, movedErr)
}

// printUsage prints what the node uses during work.
func (b *bench) printUsage(name string, n *node, work func() error) error {
	before, err := n.usage()
	if err != nil {
		return err
	}
	began := time.Now()
	if err := work(); err != nil {
		return err
	}
	after, err := n.usage()
	if err != nil {
		return err
	}
	b.print(name+": duration, s", time.Since(began).Seconds())
	b.print(name+": CPU of the node, s", (after.cpu - before.cpu).Seconds())
	b.print(name+": written by the node, MB", megabytes(after.written-before.written))
	b.print(name+": resident memory at the end, MB", megabytes(after.memory.RSS))
	b.print(name+": peak memory of the node, MB", megabytes(after.memory.HWM))
	return nil
}

// printStart prints the time to ready of a node that has just started, and its memory.
func (b *bench) printStart(name string, n *node) error {
	used, err := n.usage()
	if err != nil {
		return err
	}
	b.print(name+": time to ready, s", n.readyAfter.Seconds())
	b.print(name+": resident memory, MB", megabytes(used.memory.RSS))
	return nil
}
