package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/fastpaca/context-store/jepsen/released"
)

// rollWithin bounds how long the next node waits for one that was replaced: other faults may keep
// that from being ready.
const rollWithin = 20 * time.Second

// release returns the server of the newest release, or "" if it is missing or the run mixes no versions.
func (o *options) release() string {
	kinds := o.kinds()
	wanted := kinds == nil || slices.Contains(kinds, "mixed-versions")
	if !wanted || o.older == "" {
		return ""
	}
	path, err := filepath.Abs(o.older)
	if err != nil {
		return ""
	}
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

// bootstrapOnRelease forms the cluster with the newest release, and upgrades it to bin under the hold.
// It so keeps the release's state machine version, without which the release could not rejoin.
func (n *nemesis) bootstrapOnRelease(ctx context.Context, bin string) error {
	for _, v := range n.c.nodes {
		v.bin = n.older
	}
	if err := startAll(n.c.nodes); err != nil {
		return err
	}
	if err := n.c.settled(ctx, n.settleWithin()); err != nil {
		return err
	}
	// The hold comes only now: a cluster of 0.12 that forms under it stays at version 0.
	if err := n.awaitRules(ctx, released.Newest().Rules); err != nil {
		return err
	}
	for _, v := range n.c.nodes {
		v.env = append(v.env, "FASTPACA_UPGRADE=hold")
	}
	return n.roll(ctx, n.c.nodes, bin)
}

// awaitRules waits until the cluster has the given state machine version.
func (n *nemesis) awaitRules(ctx context.Context, want uint32) error {
	ctx, cancel := context.WithTimeout(ctx, n.settleWithin())
	defer cancel()
	var status struct {
		Rules struct {
			InForce uint32 `json:"in_force"`
		}
	}
	for wait(ctx, 50*time.Millisecond) {
		err := n.c.nodes[0].get(ctx, "/v1/cluster", &status)
		if err == nil && status.Rules.InForce == want {
			return nil
		}
	}
	return fmt.Errorf("the state machine version is %d, not %d: run make build-older", status.Rules.InForce, want)
}

// mixVersions has some nodes run the newest release for a while, as in the middle of an upgrade.
func mixVersions(n *nemesis, ctx context.Context, held time.Duration) (string, error) {
	vs := n.victims(ctx, 1+n.dice.IntN(len(n.c.nodes)-1))
	bin := vs[0].program()
	err := n.roll(ctx, vs, n.older)
	wait(ctx, held)
	return "the newest release on " + names(vs), errors.Join(err, n.roll(context.WithoutCancel(ctx), vs, bin))
}

// roll replaces the program of one node after the other.
func (n *nemesis) roll(ctx context.Context, vs []*node, bin string) (err error) {
	for _, v := range vs {
		release := hold(v)
		if v.alive() {
			err = errors.Join(err, v.terminate())
			v.http.CloseIdleConnections()
		}
		v.mu.Lock()
		v.bin = bin
		v.mu.Unlock()
		err = errors.Join(err, v.start())
		release()
		for end := time.Now().Add(rollWithin); time.Now().Before(end) && wait(ctx, 50*time.Millisecond); {
			if v.get(ctx, "/health/ready", &struct{}{}) == nil {
				break
			}
		}
	}
	return err
}

// program is the server that the node runs.
func (n *node) program() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.bin
}
