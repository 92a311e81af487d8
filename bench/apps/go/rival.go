package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/tiktoken-go/tokenizer/codec"
)

const (
	// messageOverhead is the tokens of a message beside its text.
	messageOverhead = 4
	// stepMessages stay even if they exceed the budget.
	stepMessages = 2
	redisTimeout = time.Minute
)

// entry is a message with what the cut needs. Redis has it as the count, a space, the role's first letter and the JSON.
type entry struct {
	tokens   int
	isResult bool
	json     json.RawMessage
}

// chat is what the process remembers of a conversation.
type chat struct {
	size   int     // of the last window, in messages
	length int64   // of the list when that window was made
	window []entry // only if windows are kept
}

// rival keeps each conversation in a list of Redis.
type rival struct {
	db           *redis.Client
	tokenizer    *codec.Codec
	keepsWindows bool
	chats        map[string]chat
}

func newRival(address string, keepsWindows bool) *rival {
	db := redis.NewClient(&redis.Options{Addr: address, ReadTimeout: redisTimeout})
	return &rival{db: db, tokenizer: codec.NewO200kBase(), keepsWindows: keepsWindows, chats: map[string]chat{}}
}

func (r *rival) turn(id string, messages []message, budget int) ([]json.RawMessage, error) {
	added, rows, err := r.encode(messages)
	if err != nil {
		return nil, err
	}
	var window []entry
	if r.keepsWindows {
		window, err = r.pushAndKeep(id, added, rows, budget)
	} else {
		window, err = r.pushAndRead(id, rows, budget)
	}
	list := make([]json.RawMessage, len(window))
	for i, e := range window {
		list[i] = e.json
	}
	return list, err
}

// encode counts new messages, and returns them with their rows for Redis.
func (r *rival) encode(messages []message) (entries []entry, rows []any, _ error) {
	for _, m := range messages {
		text := ""
		if m.Content != nil {
			text = *m.Content
		}
		for _, call := range m.ToolCalls {
			text += call.Function.Name + call.Function.Arguments
		}
		tokens, err := r.tokenizer.Count(text)
		if err != nil {
			return nil, nil, err
		}
		encoded, err := json.Marshal(m)
		if err != nil {
			return nil, nil, err
		}
		entries = append(entries, entry{messageOverhead + tokens, m.Role == "tool", encoded})
		rows = append(rows, fmt.Sprintf("%d %c%s", messageOverhead+tokens, m.Role[0], encoded))
	}
	return entries, rows, nil
}

func (r *rival) pushAndKeep(id string, added []entry, rows []any, budget int) (window []entry, _ error) {
	c := r.chats[id]
	length, err := r.db.RPush(context.Background(), id, rows...).Result()
	if err != nil {
		return nil, err
	}
	if length == c.length+int64(len(added)) {
		window, _ = cut(append(c.window, added...), budget)
	} else {
		// Another process has written.
		window, err = r.read(id, nil, rowsFor(c.size), budget)
		if err != nil {
			return nil, err
		}
	}
	r.chats[id] = chat{size: len(window), length: length, window: window}
	return window, nil
}

func (r *rival) pushAndRead(id string, rows []any, budget int) ([]entry, error) {
	ctx, wanted := context.Background(), rowsFor(r.chats[id].size)
	pipeline := r.db.Pipeline()
	pipeline.RPush(ctx, id, rows...)
	newest := pipeline.LRange(ctx, id, -wanted, -1)
	if _, err := pipeline.Exec(ctx); err != nil {
		return nil, err
	}
	window, err := r.read(id, newest.Val(), wanted, budget)
	r.chats[id] = chat{size: len(window)}
	return window, err
}

// rowsFor returns how many rows nearly always hold the window after one of this size.
func rowsFor(size int) int64 { return int64(size*9/8 + 8) }

// read returns the window. rows are the newest wanted ones, or nil. It reads more until they fill the budget.
func (r *rival) read(id string, rows []string, wanted int64, budget int) (_ []entry, err error) {
	for {
		if rows == nil {
			rows, err = r.db.LRange(context.Background(), id, -wanted, -1).Result()
			if err != nil {
				return nil, err
			}
		}
		entries := make([]entry, len(rows))
		for i, row := range rows {
			count, rest, _ := strings.Cut(row, " ")
			tokens, err := strconv.Atoi(count)
			if err != nil {
				return nil, err
			}
			entries[i] = entry{tokens, rest[0] == 't', json.RawMessage(rest[1:])}
		}
		window, full := cut(entries, budget)
		if full || int64(len(rows)) < wanted {
			return window, nil
		}
		rows, wanted = nil, 2*wanted
	}
}

// cut returns the newest entries that fit, and whether the budget has left any out.
func cut(entries []entry, budget int) (window []entry, full bool) {
	from := len(entries)
	for from > 0 && (entries[from-1].tokens <= budget || len(entries)-from < stepMessages) {
		from--
		budget -= entries[from].tokens
	}
	full = from > 0
	// A provider rejects a tool result without its call.
	for entries[from].isResult {
		from++
	}
	return entries[from:], full
}
