package main

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/fastpaca/context-store/bench/hist"
)

// idleReadsMax bounds the chats whose window the step idle reads.
const idleReadsMax = 1000

func (b *bench) idle() error {
	n, err := b.start()
	if err != nil {
		return err
	}
	defer n.Kill()
	parked, err := n.metric("fastpaca_shard_contexts_parked")
	if err != nil {
		return err
	}
	b.print("idle: chats on disk only, %", 100*parked/float64(b.chats))

	// The older half may have expired.
	half := b.chats / 2
	reads := min(half, idleReadsMax)
	var latency hist.H
	for i := range reads {
		path := chatPath(half+i*half/reads) + "/context"
		var window struct{ Messages []json.RawMessage }
		began := time.Now()
		if err := n.call("GET", path, "", &window); err != nil {
			return err
		}
		latency.Record(time.Since(began))
		if len(window.Messages) < messagesOfAChat {
			return fmt.Errorf("%s has only %d messages", path, len(window.Messages))
		}
	}
	for _, percent := range []float64{50, 99} {
		b.print(fmt.Sprintf("idle: first window, p%v, us", percent), 1e6*latency.Quantile(percent/100).Seconds())
	}
	return nil
}
