package conformance

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// Each worker is the guide's code and one of these. It reads events, and prints a line when it has stored one, when it sends
// a reply, and when its answer has ended.
const (
	jsWorker = `
import { createInterface } from 'node:readline'
const say = (what, text) => console.log(JSON.stringify({ what, text }))
const send = (_, { id, content }) => say('sent', id + ' ' + content)
for await (const line of createInterface({ input: process.stdin })) {
  const chat = await storeEvent(JSON.parse(line))
  say('stored')
  answer(chat).then(() => say('ended'))
}
`
	pythonWorker = `
import json, os, sys, threading, traceback
def say(what, text=None):
    os.write(1, (json.dumps({"what": what, "text": text}) + "\n").encode())
def send(_, reply):
    say("sent", reply["id"] + " " + reply["content"])
def work(chat):
    try:
        answer(chat)
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    say("ended")
for line in sys.stdin:
    chat = store_event(json.loads(line))
    say("stored")
    threading.Thread(target=work, args=[chat]).start()
`
)

// botWait bounds each wait for a worker.
const botWait = 2 * time.Minute

// channel delivers webhooks to the workers in turn. It is also their model, which replies with all that it has read.
type channel struct {
	t       *testing.T
	workers []io.Writer
	lines   chan struct{ What, Text string }
	next    int
	chat    string
	clock   int      // the channel's time of the next message
	running int      // answers
	sent    []string // since the last settle

	called   chan struct{}
	mu       sync.Mutex
	released chan struct{} // the model replies once it is closed
}

var shownTime = regexp.MustCompile(`\[[\w :]+\] `)

func (c *channel) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request struct {
		Messages []struct{ Role, Name, Content string }
	}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		c.t.Error(err)
		return
	}
	var read []string
	for _, m := range request.Messages[1:] {
		if strings.Contains(m.Content, "FRAUD") {
			c.t.Error("the model has read a private note")
		}
		if m.Role == "assistant" && strings.HasPrefix(m.Content, "read") {
			m.Content = "."
		}
		read = append(read, strings.TrimPrefix(m.Name+":"+shownTime.ReplaceAllString(m.Content, ""), ":"))
	}
	if !shownTime.MatchString(request.Messages[1].Content) {
		c.t.Errorf("the first question has no time: %v", request.Messages[1])
	}
	c.mu.Lock()
	released := c.released
	c.mu.Unlock()
	select {
	case c.called <- struct{}{}:
	default:
	}
	select {
	case <-released:
	case <-r.Context().Done():
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"choices":[{"message":{"role":"assistant","content":%q}}]}`, "read "+strings.Join(read, "|"))
}

// start runs the code of the guide in one language.
func (c *channel) start(page, language, file, worker string, env []string, command ...string) {
	var code strings.Builder
	for _, block := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(page, -1) {
		code.WriteString(block[1])
	}
	loop := regexp.MustCompile(`(?s)(def|async function) answer\(.*?\n\n`).FindString(code.String())
	require.NotEmpty(c.t, loop)
	require.LessOrEqual(c.t, strings.Count(loop, "\n")-1, 15, "the lines of the loop in %s", language)
	withoutPause := strings.NewReplacer("PROMPT = 2,", "PROMPT = 0,", "PAUSE = 2000", "PAUSE = 0") // the model waits instead
	require.NoError(c.t, os.WriteFile(file, []byte(withoutPause.Replace(code.String())+worker), 0o644))
	cmd := exec.CommandContext(c.t.Context(), command[0], append(command[1:], file)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(c.t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(c.t, err)
	require.NoError(c.t, cmd.Start())
	c.t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
	c.workers = append(c.workers, in)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var line struct{ What, Text string }
			_ = json.Unmarshal(lines.Bytes(), &line)
			c.lines <- line
		}
		c.lines <- struct{ What, Text string }{What: "exited"}
	}()
}

// receive notes the next line of any worker, and returns its kind.
func (c *channel) receive() string {
	select {
	case line := <-c.lines:
		require.NotEqual(c.t, "exited", line.What)
		switch line.What {
		case "sent":
			c.sent = append(c.sent, line.Text)
		case "ended":
			c.running--
		}
		return line.What
	case <-time.After(botWait):
		require.FailNow(c.t, "the workers are silent")
		return ""
	}
}

// hook delivers an event, and waits until it is stored.
func (c *channel) hook(kind, name string, id any, text string) {
	event := map[string]any{"type": kind, "chat": c.chat, "id": id, "name": name, "text": text, "group": strings.HasPrefix(c.chat, "group")}
	event["sent"] = c.clock
	c.clock += 10
	c.next++
	c.running++
	_, err := fmt.Fprintf(c.workers[c.next%len(c.workers)], "%s\n", encode(event))
	require.NoError(c.t, err)
	for c.receive() != "stored" {
	}
}

func (c *channel) say(text string) { c.hook("message", "", "wamid."+text+"/==", text) }

// awaitModel returns when a reply is being written.
func (c *channel) awaitModel() {
	select {
	case <-c.called:
	case <-time.After(botWait):
		require.FailNow(c.t, "the model was not called")
	}
}

// settle lets the model reply, and waits for all answers. It requires one reply that has read these messages, or none for "",
// and returns its id.
func (c *channel) settle(read string) (id string) {
	c.t.Helper()
	close(c.released)
	for c.running > 0 {
		c.receive()
	}
	c.mu.Lock()
	c.released = make(chan struct{})
	c.mu.Unlock()
	select {
	case <-c.called:
	default:
	}
	sent := c.sent
	c.sent = nil
	if read == "" {
		require.Empty(c.t, sent)
		return ""
	}
	require.Len(c.t, sent, 1)
	id, text, _ := strings.Cut(sent[0], " ")
	require.Equal(c.t, "read "+read, text)
	return id
}

// converse plays all that the guide handles to one chat. duringBurst runs while the model replies to the first message.
func (c *channel) converse(duringBurst func()) {
	c.say("blue")
	c.awaitModel()
	duringBurst()
	c.say("green")
	c.clock -= 15 // it has overtaken the one before
	c.say("red")
	c.say("red") // it is delivered twice
	c.settle("blue|red|green")
	c.say("green")
	c.settle("")

	c.say("/reset")
	c.hook("message", "", 41, "Elm")
	c.awaitModel()
	c.hook("edit", "", 41, "Oak")
	c.settle("Oak")
	c.say("/reset") // it is delivered again
	c.hook("message", "", 42, "card")
	c.awaitModel()
	c.hook("unsend", "", 42, "")
	c.hook("edit", "", 42, "card, edited before it was unsent")
	c.hook("unsend", "", 42, "")
	c.hook("unsend", "", 43, "")
	c.hook("message", "", 43, "unsent before it has arrived")
	c.settle("")

	c.say("angry")
	c.awaitModel()
	c.hook("handover", "", "h1", "")
	c.settle("")
	c.hook("note", "", "n1", "We suspect FRAUD.")
	c.hook("replied", "", "c1", "Sorry")
	c.say("thanks")
	c.settle("")
	c.hook("handback", "", "h2", "")
	spoken := c.settle("Oak|.|angry|Sorry|thanks")

	c.hook("replied", "", spoken, "You owe")
	c.say("stop")
	c.settle("Oak|.|angry|Sorry|thanks|You owe|stop")
}

// TestMessagingPage runs the guide's bot as two processes, one in each language, on three nodes of which one is killed.
func TestMessagingPage(t *testing.T) {
	dir, server := installClient(t), script.NewCluster(t, 3)
	t.Parallel()
	require.NoError(t, server.Start(nil))
	page, err := os.ReadFile("../../docs/messaging.md")
	require.NoError(t, err)
	c := &channel{t: t, lines: make(chan struct{ What, Text string }, 100), called: make(chan struct{}, 1), released: make(chan struct{})}
	model := httptest.NewServer(c)
	t.Cleanup(model.Close)
	env := []string{"FASTPACA_ADDR=" + strings.Join(server.URLs, ","), "OPENAI_BASE_URL=" + model.URL, "OPENAI_API_KEY=mock",
		"PYTHONPATH=../../sdk/python/src", "PYTHONDONTWRITEBYTECODE=1", noExtraCerts}
	c.start(string(page), "js", filepath.Join(dir, "bot.mjs"), jsWorker, env, slices.Concat([]string{"node"}, shortLived)...)
	c.start(string(page), "python", filepath.Join(t.TempDir(), "bot.py"), pythonWorker, env, script.PythonOf(t, "newest"))

	// In the second chat, each event goes to the other language.
	for n, duringBurst := range []func(){func() {}, func() { server.Kill(0) }} {
		c.chat, c.next = fmt.Sprint("whatsapp:+1555010", n), n
		c.converse(duringBurst)

		c.chat, c.next = fmt.Sprint("group:", n), n
		c.hook("message", "Anna Berg", 1, "Ask @botanist.")
		c.settle("")
		c.hook("message", "bob", 2, "@bot where do we eat?")
		c.awaitModel()
		c.hook("message", "cy", 3, "Not far.")
		c.settle("Anna Berg: Ask @botanist.|bob:@bot where do we eat?|cy:Not far.")
	}
}
