package main

import (
	"context"
	"sync"
	"syscall"
	"time"
)

// Limited nodes run for limitQuota in each limitPeriod, which is the period of Kubernetes' CPU limits.
const (
	limitPeriod = 100 * time.Millisecond
	limitQuota  = 30 * time.Millisecond
)

// limitCPU lowers the capacity of the nodes until lift is called. Otherwise the clients that overload
// them run out of CPU first, and begin their calls seconds late. Signals need no root, unlike a cgroup.
func (s *server) limitCPU(ctx context.Context) (lift func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			s.signalAll(syscall.SIGSTOP)
			time.Sleep(limitPeriod - limitQuota)
			s.signalAll(syscall.SIGCONT)
			time.Sleep(limitQuota)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func (s *server) signalAll(signal syscall.Signal) {
	for _, n := range s.nodes() {
		_ = n.Signal(signal) // it fails only for a node that has exited, which the caller checks
	}
}
