package main

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// expiryCost is what one expiry adds to the work of all nodes.
type expiryCost struct{ cpuMs, kilobytes float64 }

// writtenMetrics count the bytes that a node writes to its files.
var writtenMetrics = []string{
	"fastpaca_wal_block_bytes_total", "fastpaca_shard_snapshot_bytes_total",
	"fastpaca_idle_written_bytes_total", "fastpaca_idle_compacted_bytes_total", "fastpaca_idle_erased_bytes_total",
}

// siteState is a reading of all nodes.
type siteState struct {
	at      time.Time
	cpu     time.Duration
	written float64
	chats   int  // counted on each replica
	erasing bool // a receipt is not done
}

func (s *site) readState() (state siteState, err error) {
	for _, node := range s.server.nodes() {
		body, err := s.call(node, http.MethodGet, "/metrics", nil, http.StatusOK)
		if err != nil {
			return state, err
		}
		metrics := string(body)
		values := map[string]float64{}
		for _, name := range append([]string{"fastpaca_shard_contexts", "fastpaca_erasure_oldest_seconds"}, writtenMetrics...) {
			value, found := sampleSum(metrics, name)
			if !found {
				return state, fmt.Errorf("a node lacks the metric %s", name)
			}
			values[name] = value
		}
		for _, name := range writtenMetrics {
			state.written += values[name]
		}
		state.chats += int(values["fastpaca_shard_contexts"])
		state.erasing = state.erasing || values["fastpaca_erasure_oldest_seconds"] > 0
	}
	state.at = time.Now()
	state.cpu, err = s.server.cpu()
	return state, err
}

// watch reads the state in each sitePoll until done accepts it.
func (s *site) watch(done func(siteState) bool) (siteState, error) {
	deadline := time.Now().Add(siteWait)
	for {
		state, err := s.readState()
		if err != nil || done(state) {
			return state, err
		}
		if time.Now().After(deadline) {
			return state, fmt.Errorf("expired chats are not erased after %v", siteWait)
		}
		time.Sleep(sitePoll)
	}
}

// scheduleExpiries creates chats that expire at a steady rate, from a delay on and for a duration.
// It returns their number.
func (s *site) scheduleExpiries(prefix string, delay, duration time.Duration) (int, error) {
	count := int(duration.Seconds() * expiriesASecond)
	return count, s.forEach(count, func(ctx context.Context, chat int) error {
		messages, _ := s.shortChat(chat)
		return s.create(ctx, prefix, chat, messages, delay+time.Duration(chat/expiriesASecond)*time.Second)
	})
}

// measureExpiries measures the nodes from the first expiry until the last receipt is done. It subtracts
// what they then use while idle, under the same polls.
func (s *site) measureExpiries(plan productionPlan, cost *expiryCost) error {
	const prefix = "expiring"
	firstExpiry := time.Now().Add(plan.rest)
	count, err := s.scheduleExpiries(prefix, plan.rest, plan.expiring)
	if err != nil {
		return err
	}
	time.Sleep(time.Until(firstExpiry))
	before, err := s.readState()
	if err != nil {
		return err
	}
	erased, err := s.watch(func(now siteState) bool { return now.chats == clusterNodes*s.conversations && !now.erasing })
	if err != nil {
		return err
	}
	idle, err := s.watch(func(now siteState) bool { return now.at.Sub(erased.at) >= plan.idle })
	if err != nil {
		return err
	}
	left, err := s.archived(prefix)
	if err != nil {
		return err
	}
	if left > 0 {
		return fmt.Errorf("the archive still has %d messages of expired chats", left)
	}
	idlePeriods := erased.at.Sub(before.at).Seconds() / idle.at.Sub(erased.at).Seconds()
	cpu := (erased.cpu - before.cpu).Seconds() - idlePeriods*(idle.cpu-erased.cpu).Seconds()
	cost.cpuMs = cpu * 1000 / float64(count)
	// Idle nodes write nothing, so late writes also belong to the expiries.
	cost.kilobytes = (idle.written - before.written) / 1000 / float64(count)
	return nil
}
