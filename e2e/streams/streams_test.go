package streams

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// silence is how long nobody writes.
var silence = flag.Duration("silence", 0, "let the streams be silent for so long")

// wait bounds each step on a busy machine.
const wait = 2 * time.Minute

// follower is a program that follows the conversation.
type follower struct {
	name string
	done chan struct{} // closed when it has stopped

	mu    sync.Mutex
	opens int
	texts []string
}

func (f *follower) opened() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.opens++
}

func (f *follower) take(text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.texts = append(f.texts, text)
}

// seen returns how many connections and messages the follower has had.
func (f *follower) seen() (opens, messages int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.opens, len(f.texts)
}

// TestClients has each library follow a conversation, while the server is killed in the middle of
// writes and started again.
func TestClients(t *testing.T) {
	suite.Need(t, suite.SDK)
	server := script.NewServer(t)
	require.NoError(t, server.Start(nil))
	w := &writer{t: t, chat: server.URL + "/v1/contexts/chat"}
	w.must(http.MethodPut, "", "", "")

	var all []*follower
	dir := script.Install(t)
	for _, name := range []string{"eventsource", "fetch-event-source", "ws"} {
		all = append(all, followScript(t, dir, name, server))
	}
	for name, dial := range map[string]dialer{"gorilla": dialGorilla, "coder": dialCoder} {
		all = append(all, followGo(t, name, dial, w.chat))
	}
	eachConnected(t, all, 1)

	for round := range 3 {
		killed := make(chan struct{})
		go func() {
			defer close(killed)
			time.Sleep(50 * time.Millisecond) // some writes are under way
			server.Kill()
			if err := server.Start(nil); err != nil {
				t.Error(err)
			}
		}()
		for range 20 {
			w.append()
		}
		<-killed
		eachHasRead(t, all, w.texts)
		eachConnected(t, all, round+2)
	}
	if *silence > 0 {
		before := opens(all)
		time.Sleep(*silence)
		w.append()
		eachHasRead(t, all, w.texts)
		require.Equal(t, before, opens(all), "a silent stream was closed")
	}

	w.must(http.MethodDelete, "", "", "")
	for _, f := range all {
		select {
		case <-f.done:
		case <-time.After(wait):
			t.Errorf("%s goes on after the deletion", f.name)
		}
	}
}

func opens(all []*follower) map[string]int {
	n := map[string]int{}
	for _, f := range all {
		n[f.name], _ = f.seen()
	}
	return n
}

// eachConnected waits until each follower has connected so many times.
func eachConnected(t *testing.T, all []*follower, times int) {
	t.Helper()
	for _, f := range all {
		require.Eventually(t, func() bool {
			opens, _ := f.seen()
			return opens >= times
		}, wait, 10*time.Millisecond, "%s has not connected %d times", f.name, times)
	}
}

// eachHasRead waits until each follower has so many messages, and wants these.
func eachHasRead(t *testing.T, all []*follower, texts []string) {
	t.Helper()
	for _, f := range all {
		require.Eventually(t, func() bool {
			_, messages := f.seen()
			return messages >= len(texts)
		}, wait, 10*time.Millisecond, "%s lacks messages", f.name)
		f.mu.Lock()
		require.Equal(t, texts, f.texts, f.name)
		f.mu.Unlock()
	}
}

// followScript runs follow.js with a library of npm.
func followScript(t *testing.T, dir, library string, server *script.Server) *follower {
	f := &follower{name: library, done: make(chan struct{})}
	cmd := exec.Command("node", "follow.js", library)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), server.Env()...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	go func() {
		defer close(f.done)
		lines := bufio.NewScanner(out)
		for lines.Scan() {
			if lines.Text() == "open" {
				f.opened()
			} else {
				f.take(lines.Text())
			}
		}
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-f.done
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s: %s", library, stderr.String())
		}
	})
	return f
}

// dialer opens a WebSocket. read returns its next message.
type dialer func(ctx context.Context, url string) (read func() ([]byte, error), hangUp func(), err error)

// followGo follows with a WebSocket library of Go, as follow.js does with ws.
func followGo(t *testing.T, name string, dial dialer, chat string) *follower {
	f := &follower{name: name, done: make(chan struct{})}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(f.done)
		var version, seq uint64
		for ctx.Err() == nil {
			url := fmt.Sprintf("%s/stream?cursor=%d", strings.Replace(chat, "http", "ws", 1), version)
			read, hangUp, err := dial(ctx, url)
			if err != nil {
				time.Sleep(100 * time.Millisecond)
				continue
			}
			f.opened()
			for {
				text, err := read()
				if err != nil {
					break
				}
				var e struct {
					Type         string
					Version, Seq uint64
					Message      struct{ Content string }
				}
				if err := json.Unmarshal(text, &e); err != nil {
					t.Errorf("%s: %v", name, err)
				}
				switch {
				case e.Type == "tombstoned":
					hangUp()
					return
				case e.Type == "context":
					version = e.Version
				case e.Type == "message" && e.Seq > seq: // else one of a version that was cut off
					seq = e.Seq
					f.take(e.Message.Content)
				}
			}
			hangUp()
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-f.done
	})
	return f
}

// writer writes the conversation.
type writer struct {
	t     *testing.T
	chat  string
	texts []string
}

// append writes one or two messages, until they are acknowledged.
func (w *writer) append() {
	w.t.Helper()
	var messages []string
	for range 1 + len(w.texts)%2 {
		text := fmt.Sprint(len(w.texts)+1, " ", strings.Repeat("a word ", len(w.texts)*37%300))
		w.texts = append(w.texts, strings.TrimSpace(text))
		messages = append(messages, fmt.Sprintf(`{"role":"user","content":%q}`, strings.TrimSpace(text)))
	}
	w.must(http.MethodPost, "/messages", fmt.Sprint("k", len(w.texts)), `{"messages":[`+strings.Join(messages, ",")+`]}`)
}

// must sends a request again until it succeeds. The key makes that safe.
func (w *writer) must(method, path, key, body string) {
	w.t.Helper()
	for end := time.Now().Add(wait); ; time.Sleep(10 * time.Millisecond) {
		problem := w.send(method, path, key, body)
		if problem == "" {
			return
		}
		require.True(w.t, time.Now().Before(end), "%s %s: %s", method, path, problem)
	}
}

// send returns what is wrong, if anything.
func (w *writer) send(method, path, key, body string) (problem string) {
	req, err := http.NewRequest(method, w.chat+path, strings.NewReader(body))
	require.NoError(w.t, err)
	req.Header.Set("Content-Type", "application/json")
	if key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	answer, err := http.DefaultClient.Do(req)
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	if answer.StatusCode/100 != 2 {
		return answer.Status + " " + string(text)
	}
	return ""
}
