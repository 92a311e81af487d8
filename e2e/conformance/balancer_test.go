package conformance

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
)

// talker is a long-lived client with a conversation of its own.
type talker struct {
	name     string
	turn     func(text string) error
	stored   []string
	failures []error
}

func goTalker(b *balanced, name string, noRetry bool) *talker {
	store := &client.Client{Addr: b.url, Key: b.Key, NoRetry: noRetry}
	chat := store.Conversation(name)
	return &talker{name: name, turn: func(text string) error {
		_, err := chat.Append(b.T.Context(), json.RawMessage(testnode.JSON(testnode.User(text))), nil)
		if err == nil {
			_, err = chat.Window(b.T.Context(), nil)
		}
		return err
	}}
}

func scriptTalker(b *balanced, name, program, path string) *talker {
	t := b.T
	cmd := exec.CommandContext(t.Context(), program, path, name)
	cmd.Env = append(os.Environ(), "FASTPACA_ADDR="+b.url, "FASTPACA_API_KEY="+b.Key, "PYTHONPATH=../../sdk/python/src", "PYTHONDONTWRITEBYTECODE=1")
	cmd.Stderr = t.Output()
	input, err := cmd.StdinPipe()
	require.NoError(t, err)
	output, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	results := bufio.NewReader(output)
	return &talker{name: name, turn: func(text string) error {
		fmt.Fprintln(input, text)
		result, err := results.ReadString('\n')
		if err == nil && result != "ok\n" {
			return errors.New(result)
		}
		return err
	}}
}

// talk makes turns until over is closed, and then some more, which must succeed.
func (c *talker) talk(t *testing.T, over <-chan struct{}) {
	const turnsAfter = 5
	for after := 0; after < turnsAfter; time.Sleep(50 * time.Millisecond) {
		select {
		case <-over:
			after++
		default:
		}
		text := fmt.Sprint("question ", time.Now().UnixNano())
		err := c.turn(text)
		if err == nil {
			c.stored = append(c.stored, text)
			continue
		}
		c.failures = append(c.failures, err)
		if after > 0 {
			t.Errorf("%s has not recovered: %v", c.name, err)
			return
		}
	}
}

func talkDuring(t *testing.T, talkers []*talker, event func()) {
	var talking sync.WaitGroup
	defer talking.Wait()
	over := make(chan struct{})
	defer close(over)
	for _, c := range talkers {
		talking.Go(func() { c.talk(t, over) })
	}
	event()
}

// TestClientsBehindABalancer cuts off the node that has all clients, and drains the one that they move to.
func TestClientsBehindABalancer(t *testing.T) {
	driver, python := filepath.Join(installClient(t), "balanced.js"), script.Python(t)
	t.Parallel()
	b := newBalanced(t)
	openai := scriptTalker(b, "openai", "node", driver)
	talkers := []*talker{
		goTalker(b, "go", false),
		scriptTalker(b, "typescript", "node", driver),
		scriptTalker(b, "python", python, "balanced.py"),
		openai,
	}
	noRetries := goTalker(b, "no-retries", true)
	for _, c := range append(talkers, noRetries) {
		b.OK("PUT", testnode.ContextPath(c.name), "{}")
	}
	talkDuring(t, talkers, func() {})

	talkDuring(t, talkers, func() {
		b.setCut(true)
		b.Eventually(func() bool { return !b.ready[0].Load() })
	})
	// OpenAI's SDK may use up its two retries before the balancer has noticed.
	t.Logf("OpenAI's SDK lost %d turns in the partition", len(openai.failures))
	openai.failures = nil

	// Retries would hide that a drain fails requests.
	talkers = append(talkers, noRetries)
	talkDuring(t, talkers, func() {
		b.setCut(false)
		b.Eventually(b.ready[0].Load)
		b.OK("POST", "/v1/cluster/nodes/n1/drain", nil)
		drained := *b.Rig
		drained.URL = "http://" + b.addrs[1]
		b.Eventually(func() bool { return drained.Do("GET", "/health/ready", nil).Body()["reason"] == "removed" })
	})

	for _, c := range talkers {
		t.Logf("%s made %d turns", c.name, len(c.stored))
		assert.Empty(t, c.failures, c.name)
		if c == openai {
			assert.Subset(t, b.History(c.name), c.stored)
		} else {
			assert.Equal(t, c.stored, b.History(c.name), c.name)
		}
	}
}
