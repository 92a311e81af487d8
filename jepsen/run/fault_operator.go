package main

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// readyPoll is how often the operator looks at the readiness of the nodes.
const readyPoll = 20 * time.Millisecond

// replaceDisks wipes one node after the other, each as soon as all nodes are ready.
func replaceDisks(n *nemesis, ctx context.Context, _ time.Duration) (string, error) {
	defer hold(n.c.nodes...)()
	for _, v := range n.c.nodes {
		if err := n.awaitReady(context.WithoutCancel(ctx), n.c.nodes...); err != nil {
			return "", err
		}
		v.kill()
		if err := v.wipe(); err != nil {
			return "", err
		}
		if err := v.start(); err != nil {
			return "", err
		}
	}
	return "wiped " + names(n.c.nodes), nil
}

func (n *nemesis) awaitReady(ctx context.Context, nodes ...*node) error {
	ctx, cancel := context.WithTimeout(ctx, n.settleWithin())
	defer cancel()
	for _, v := range nodes {
		for n.cl.send(ctx, v, http.MethodGet, "/health/ready", "", nil).code != http.StatusOK {
			if !wait(ctx, readyPoll) {
				return fmt.Errorf("%s is not ready after %s", v.name, n.settleWithin())
			}
		}
	}
	return nil
}
