package main

import (
	"context"
	"sync"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// Limited nodes run for limitQuota in each limitPeriod, which is the period of Kubernetes' CPU limits.
const (
	limitPeriod = 100 * time.Millisecond
	limitQuota  = 30 * time.Millisecond
)

// limitCPU lowers the capacity of the nodes until lift is called. Otherwise the clients that overload
// them run out of CPU first, and begin their calls seconds late. Signals need no root, unlike a cgroup.
func (s *server) limitCPU(ctx context.Context) (lift func()) {
	var children []*proc.Child
	for _, n := range s.nodes() {
		children = append(children, n.Child)
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		// It fails only for a node that has exited, which the caller checks.
		_ = proc.Stutter(ctx, limitPeriod-limitQuota, limitQuota, children...)
	})
	return func() {
		cancel()
		running.Wait()
	}
}
