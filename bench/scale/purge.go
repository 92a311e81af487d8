package main

import (
	"errors"
	"time"
)

func (b *bench) purge() error {
	n, err := b.start()
	if err != nil {
		return err
	}
	defer n.Kill()
	chat := b.oldestChat(n)
	if chat == b.chats/2 {
		return errors.New("no old chat is left to purge; fill a new directory")
	}
	return b.printUsage("purge", n, func() error {
		if _, err := n.send("POST", chatPath(chat)+"/purge", ""); err != nil {
			return err
		}
		return n.awaitErasure(chat, time.Now().Add(nodeWait))
	})
}
