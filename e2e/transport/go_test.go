package transport

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/fastpaca/context-store/client"
)

// TestMain makes the test binary the driver of the Go client when its first argument is "driver".
// net/http reads the proxy variables once, so each case needs a process of its own.
func TestMain(m *testing.M) {
	if len(os.Args) != 5 || os.Args[1] != "driver" {
		os.Exit(m.Run())
	}
	clients, err := strconv.Atoi(os.Args[4])
	for ; clients > 0 && err == nil; clients-- {
		err = drive(os.Args[2], os.Args[3])
	}
	if err != nil {
		fmt.Println("error:", err)
	} else {
		fmt.Println("ok")
	}
}

func drive(call, timeoutMs string) error {
	timeout, err := time.ParseDuration(timeoutMs + "ms")
	if err != nil {
		panic(err)
	}
	ctx, chat := context.Background(), (&client.Client{Timeout: timeout}).Conversation("c")
	switch call {
	case "append":
		_, err = chat.Append(ctx, json.RawMessage(`{"role":"user","content":"hi"}`), nil)
	case "delete":
		err = chat.Delete(ctx)
	case "purge":
		_, err = chat.Purge(ctx)
	case "window":
		_, err = chat.Window(ctx, nil)
	default:
		panic("unknown call " + call)
	}
	return err
}

func TestGoClient(t *testing.T) {
	t.Setenv("GORACE", "atexit_sleep_ms=0") // the default adds a second to each case
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	Run(t, self, "driver")
}
