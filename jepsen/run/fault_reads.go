package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// idleChats are enough for every node to lead some of them.
	idleChats = 24
	// idleAfter is the time in which a chat leaves memory: twice FASTPACA_PARK_AFTER_MS, and a snapshot.
	idleAfter = 8 * time.Second
	// exitAtTimeout is the status of a node that stops while its background work waits for the disk.
	exitAtTimeout = 3
)

// idleChat is a chat that only a fault of reads uses. Those of the workload are too busy to leave memory.
type idleChat struct {
	path  string
	acked int // messages
}

// sickenReads delays the reads of v, once it has idle chats.
func (n *nemesis) sickenReads(ctx context.Context, v *node, delay time.Duration) ([]idleChat, error) {
	chats := make([]idleChat, idleChats)
	for i := range chats {
		chats[i].path = fmt.Sprintf("/v1/contexts/idle-%x", n.dice.Uint64())
	}
	if _, err := n.takeTurns(ctx, chats, v); err != nil {
		return nil, err
	}
	wait(ctx, idleAfter)
	return chats, v.obey("reads %s", delay)
}

// takeTurns appends to all chats at once through one node, and reads them. It returns how many turns
// have succeeded, and an error if a read lacks an acknowledged message.
func (n *nemesis) takeTurns(ctx context.Context, chats []idleChat, through *node) (int64, error) {
	body := map[string]any{"message": message{Role: "user", Parts: []part{{"text", "idle"}}, Tokens: 1}}
	var succeeded atomic.Int64
	var turns sync.WaitGroup
	stale := make([]error, len(chats))
	for i := range chats {
		chat := &chats[i]
		turns.Go(func() {
			if n.cl.send(ctx, through, http.MethodPost, chat.path+"/messages?create=true", "", body).code/100 != 2 {
				return
			}
			chat.acked++
			read := n.cl.send(ctx, through, http.MethodGet, chat.path+"/messages", "", nil)
			if read.code != http.StatusOK || read.err != nil {
				return
			}
			succeeded.Add(1)
			if len(read.Messages) < chat.acked {
				stale[i] = fmt.Errorf("%s shows %d of %d messages of %s", through.name, len(read.Messages), chat.acked, chat.path)
			}
		})
	}
	turns.Wait()
	return succeeded.Load(), errors.Join(stale...)
}

// sickReads delays each read of one node.
func sickReads(delay time.Duration) action {
	return func(n *nemesis, ctx context.Context, held time.Duration) (string, error) {
		v := n.victims(ctx, 1)[0]
		defer hold(v)()
		chats, err := n.sickenReads(ctx, v, delay)
		if err != nil {
			return "", err
		}
		succeeded, err := n.takeTurns(ctx, chats, v)
		wait(ctx, held)
		said := fmt.Sprintf("reads took %s on %s; %d of %d turns in idle chats succeeded", delay, v.name, succeeded, len(chats))
		return said, errors.Join(err, v.obey("heal"))
	}
}

// restartBesideHangingReads restarts each node, like an operator who ignores that one is not ready. That
// one comes last. The cluster must not stop while another is down.
func restartBesideHangingReads(n *nemesis, ctx context.Context, _ time.Duration) (string, error) {
	ctx = context.WithoutCancel(ctx)
	nodes := n.victims(ctx, len(n.c.nodes))
	defer hold(n.c.nodes...)()
	sick := nodes[0]
	chats, err := n.sickenReads(ctx, sick, time.Hour)
	if err != nil {
		return "", err
	}
	defer func() { _ = sick.obey("heal") }() // for a failure; its next process is sound anyway
	if err := n.awaitTurns(ctx, chats, sick); err != nil {
		return "", err
	}
	for _, v := range nodes[1:] {
		err := errors.Join(v.terminate(), n.awaitTurns(ctx, chats, sick), v.start(), n.awaitReady(ctx, v))
		if err != nil {
			return "", fmt.Errorf("restart of %s: %w", v.name, err)
		}
	}
	began := time.Now()
	exit := sick.terminate()
	took := time.Since(began)
	if took >= terminateWithin {
		return "", fmt.Errorf("SIGTERM has not ended %s, whose reads hang: %w", sick.name, exit)
	}
	var failure *exec.ExitError
	gaveUp := errors.As(exit, &failure) && failure.ExitCode() == exitAtTimeout
	if exit != nil && !gaveUp {
		return "", fmt.Errorf("%s, whose reads hang, has crashed after SIGTERM: %w", sick.name, exit)
	}
	return fmt.Sprintf("restarted all beside %s, which was gone %.1fs after SIGTERM", sick.name, took.Seconds()), sick.start()
}

// awaitTurns repeats takeTurns until nine in ten succeed. A replica that cannot read cannot install a
// snapshot either, so a shard that needs one there has no quorum.
func (n *nemesis) awaitTurns(ctx context.Context, chats []idleChat, through *node) error {
	for end := time.Now().Add(n.settleWithin()); time.Now().Before(end); time.Sleep(2 * time.Second) {
		succeeded, err := n.takeTurns(ctx, chats, through)
		if err != nil || 10*succeeded >= 9*int64(len(chats)) {
			return err
		}
	}
	return fmt.Errorf("turns in idle chats still fail after %s", n.settleWithin())
}
