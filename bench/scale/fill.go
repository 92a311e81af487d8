package main

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// fillSettings move each chat to disk soon after its creation, where an old store has nearly all of them.
var fillSettings = []string{"FASTPACA_PARK_AFTER_MS=20000"}

func (b *bench) fill() error {
	n, err := b.start(fillSettings...)
	if err != nil {
		return err
	}
	defer n.Kill()
	began := time.Now()
	group, ctx := errgroup.WithContext(context.Background())
	for first := range inFlightMax {
		group.Go(func() error {
			for chat := first; chat < b.chats && ctx.Err() == nil; chat += inFlightMax {
				if _, err := n.send("POST", chatPath(chat)+"/messages?create=true", creation(chat)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	b.print("fill, s", time.Since(began).Seconds())
	if err := n.Terminate(nodeWait); err != nil {
		return err
	}
	size, err := proc.Allocated(b.dataDir())
	if err != nil {
		return err
	}
	b.print("data directory, MB", megabytes(size))
	return nil
}
