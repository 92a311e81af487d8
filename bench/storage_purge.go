package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/fastpaca/context-store/client"
)

// receiptPoll is the pause between reads of a receipt. The responses count as bytes written, about
// 3 MB an hour.
const receiptPoll = 250 * time.Millisecond

func (sb *storageBench) conversationAt(id string) *client.Conversation {
	return (&client.Client{Addr: "http://" + sb.node.Addr.String(), HTTPClient: sb.pool}).Conversation(id)
}

// purgeOne purges an old conversation, and measures until its receipt is done.
func (sb *storageBench) purgeOne() error {
	ids, start := sb.pickOld(1), time.Now()
	if len(ids) == 0 {
		return errors.New("no old conversation is left to purge; use fewer or larger sizes")
	}
	written, err := sb.writtenBy(func() error {
		if _, err := sb.conversationAt(ids[0]).Purge(sb.ctx); err != nil {
			return err
		}
		return sb.awaitErased(ids[0])
	})
	if err != nil {
		return err
	}
	sb.figure("purge", "purge of one conversation until its receipt is done", time.Since(start).Seconds(), "s")
	sb.figure("purge.written", "written for that purge", float64(written)/1e6, "MB", atMost(64))
	return nil
}

// awaitErased waits until a conversation has a receipt that is done.
func (sb *storageBench) awaitErased(id string) error {
	ctx, cancel := context.WithTimeout(sb.ctx, sb.opt.storage.timeout)
	defer cancel()
	for c := sb.conversationAt(id); ; {
		receipt, err := c.Erasure(ctx)
		var failure *client.Error
		switch {
		case err == nil && receipt.DoneAt != nil:
			return nil
		case errors.As(err, &failure) && failure.Status == http.StatusNotFound:
			// It has not expired yet.
		case err != nil:
			return fmt.Errorf("the receipt of %s: %w", id, err)
		}
		if err := sleep(ctx, receiptPoll); err != nil {
			return fmt.Errorf("the receipt of %s is not done (see -timeout): %w", id, err)
		}
	}
}

// expire lets n old conversations expire, one a second. It counts the bytes written from the first
// expiry until all receipts are done. If the server erases in batches that are further apart than n
// seconds, the figure for an hour is too high.
func (sb *storageBench) expire(n int) error {
	ids := sb.pickOld(n)
	if len(ids) < n {
		return fmt.Errorf("-expiries is %d, but only %d old conversations are left", n, len(ids))
	}
	// The writes that set the TTLs, and their aftermath, end before the first expiry.
	const perPut = 20 * time.Millisecond
	first := time.Now().Add(time.Duration(n)*perPut + sb.opt.storage.rest + 2*time.Second)
	for i, id := range ids {
		ttl := int(time.Until(first).Seconds()) + 1 + i
		if _, err := sb.call(sb.node, http.MethodPut, contextPath(id), fmt.Appendf(nil, `{"ttl_seconds":%d}`, ttl), http.StatusOK); err != nil {
			return err
		}
	}
	if err := sleep(sb.ctx, time.Until(first)); err != nil {
		return err
	}
	if _, err := sb.conversationAt(ids[n-1]).Info(sb.ctx); n > 1 && err != nil {
		return fmt.Errorf("the last conversation should not have expired yet: %w", err)
	}
	written, err := sb.writtenBy(func() error {
		for _, id := range ids {
			if err := sb.awaitErased(id); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	sb.figure("expiry", fmt.Sprintf("%d expiries, one a second, until all receipts are done", n), time.Since(first).Seconds(), "s")
	sb.figure("expiry.written", "written in an hour at that rate", float64(written)/1e6*3600/float64(n), "MB", atMost(1000))
	return nil
}
