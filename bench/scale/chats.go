package main

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
)

const (
	chatsOfAUser = 20
	// messagesOfAChat is the length of a new chat, and messagesOfATurn what a turn adds.
	messagesOfAChat = 4
	messagesOfATurn = 2
	yearSeconds     = 365 * 86400
)

// chatPath returns the path of the chat with this number. Its id has the form of a UUID.
func chatPath(chat int) string {
	sum := sha256.Sum256(fmt.Append(nil, chat))
	return fmt.Sprintf("/v1/contexts/%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

// creation returns the body that creates a chat of 1.7 kB, with three metadata fields and a TTL.
func creation(chat int) string {
	user := chat / chatsOfAUser
	metadata := fmt.Sprintf(`{"user":"u%d","org":"o%d","title":"Chat %d"}`, user, user%10, chat)
	return fmt.Sprintf(`{"context":{"ttl_seconds":%d,"metadata":%s},"messages":[%s,%s]}`, yearSeconds, metadata, exchange(), exchange())
}

func exchange() string { return message("user", 100) + "," + message("assistant", 650) }

// message states its token count, which spares the fill millions of calls to the tokenizer.
func message(role string, size int) string {
	start := rand.IntN(len(text) - size)
	return fmt.Sprintf(`{"role":%q,"content":"%s","token_count":%d}`, role, text[start:start+size], size/4)
}

var text = inventText()

// inventText returns a megabyte of words, a few of them common and most of them rare, as in prose.
func inventText() []byte {
	const letters = "eeettaaooiinnsshrdlcumwfgypb"
	rng := rand.New(rand.NewPCG(1, 0))
	words := make([][]byte, 5000)
	for i := range words {
		for range 2 + rng.IntN(7) {
			words[i] = append(words[i], letters[rng.IntN(len(letters))])
		}
	}
	rank := rand.NewZipf(rng, 1.01, 1, uint64(len(words)-1))
	var all []byte
	for len(all) < 1<<20 {
		all = append(all, words[rank.Uint64()]...)
		all = append(all, ' ')
	}
	return all
}
