package main

import (
	"errors"
	"fmt"
	"time"
)

// verify checks that the node has each acknowledged turn, and erases each expired chat.
func (t *traffic) verify(n *node) error {
	for chat, want := range t.lastSeq {
		var stored struct {
			LastSeq int `json:"last_seq"`
		}
		if err := n.call("GET", chatPath(chat), "", &stored); err != nil {
			return err
		}
		if stored.LastSeq != want {
			return fmt.Errorf("%s ends at seq %d, but %d was acknowledged", chatPath(chat), stored.LastSeq, want)
		}
	}
	deadline := time.Now().Add(nodeWait)
	for _, chat := range t.expired {
		if err := n.awaitErasure(chat, deadline); err != nil {
			return err
		}
		if _, err := n.send("GET", chatPath(chat), ""); !errors.Is(err, errNotFound) {
			return fmt.Errorf("%s has expired, but a read did not get 404: %v", chatPath(chat), err)
		}
	}
	return nil
}

func (n *node) awaitErasure(chat int, deadline time.Time) error {
	for time.Now().Before(deadline) {
		var receipt struct {
			DoneAt string `json:"done_at"`
		}
		// The last chats have no receipt until their TTL has ended.
		err := n.call("GET", chatPath(chat)+"/erasure", "", &receipt)
		if err != nil && !errors.Is(err, errNotFound) {
			return err
		}
		if receipt.DoneAt != "" {
			return nil
		}
		time.Sleep(retryPause)
	}
	return fmt.Errorf("%s is not erased after %v", chatPath(chat), nodeWait)
}
