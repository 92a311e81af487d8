// Command go is the Go application of the benchmark of turns. Package apps describes its arguments and its protocol.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"syscall"
	"time"

	"github.com/fastpaca/context-store/client"
)

// message is one of OpenAI's Chat Completions.
type message struct {
	Role      string  `json:"role"`
	Content   *string `json:"content"`
	CallID    string  `json:"tool_call_id,omitempty"`
	ToolCalls []struct {
		ID       string `json:"id"`
		Type     string `json:"type"`
		Function struct {
			Name      string `json:"name"`
			Arguments string `json:"arguments"`
		} `json:"function"`
	} `json:"tool_calls,omitempty"`
}

type batch struct {
	Budget int
	Turns  []struct {
		Chat     string
		Messages []message
	}
}

type result struct {
	CPU      float64 `json:"cpu"`
	Messages int     `json:"messages"`
	Bytes    int     `json:"bytes"`
}

// turnFunc stores messages, and returns the window.
type turnFunc[M any] func(chat string, messages []message, budget int) ([]M, error)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: app STORE ADDRESS")
	}
	store, address := os.Args[1], os.Args[2]
	var err error
	switch store {
	case "fastpaca":
		err = serve(fastpacaTurn(address))
	case "redis", "kept":
		err = serve(newRival(address, store == "kept").turn)
	default:
		err = fmt.Errorf("unknown store %q", store)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func fastpacaTurn(address string) turnFunc[client.Message] {
	store := &client.Client{Addr: address}
	return func(chat string, messages []message, _ int) ([]client.Message, error) {
		_, window, err := store.Conversation(chat).Turn(context.Background(), messages, nil, &client.WindowOptions{Format: "openai"})
		if err != nil {
			return nil, err
		}
		return window.Messages, nil
	}
}

func serve[M any](turn turnFunc[M]) error {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var b batch
		err := in.Decode(&b)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		r, err := take(b, turn)
		if err != nil {
			return err
		}
		if err := out.Encode(r); err != nil {
			return err
		}
	}
}

func take[M any](b batch, turn turnFunc[M]) (r result, _ error) {
	before := usedCPU()
	for _, t := range b.Turns {
		window, err := turn(t.Chat, t.Messages, b.Budget)
		if err != nil {
			return r, err
		}
		request, err := json.Marshal(map[string]any{"model": "m", "messages": window})
		if err != nil {
			return r, err
		}
		r.Messages += len(window)
		r.Bytes += len(request)
	}
	r.CPU = (usedCPU() - before).Seconds()
	return r, nil
}

func usedCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
