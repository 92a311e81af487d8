package conformance

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/e2e/script"
)

// Each chat has three questions, the second with a secret. That is removed in one way, something
// happens that could bring it back, and the client asks twice more. Afterwards no model may have
// read the secret, and neither the live view nor, after a purge, an export may have it.

var allErasures = flag.Bool("all-erasures", false, "play each case of TestNothingErasedReturns, and not only a sample")

type removal string

const (
	deletion     removal = "delete"
	redaction    removal = "edit"
	messagePurge removal = "purge the message"
	chatPurge    removal = "purge the chat"
	userErasure  removal = "erase the user"
)

var removals = []removal{deletion, redaction, messagePurge, chatPurge, userErasure}

func (r removal) onlyHides() bool { return r == deletion || r == redaction }
func (r removal) endsChat() bool  { return r == chatPurge || r == userErasure }

// comeback is what could bring the secret back.
type comeback string

const (
	inFlight     comeback = "a run in flight"
	sameProcess  comeback = "the same process"
	otherProcess comeback = "another process"
	oldSummary   comeback = "a summary"
	oldExport    comeback = "an import"
	oldBackup    comeback = "a restore"
	promotion    comeback = "a promotion"
)

var comebacks = []comeback{inFlight, sameProcess, otherProcess, oldSummary, oldExport, oldBackup, promotion}

// erasureLimits are the cases in which the secret returns, by their words in the manual's list.
var erasureLimits = map[string]func(c *erasure) bool{
	"a restore of a conversation": func(c *erasure) bool { return c.comeback == oldBackup && c.removal != messagePurge },
	"a promotion":                 func(c *erasure) bool { return c.comeback == promotion && c.removal.onlyHides() },
	"a page that saves":           func(c *erasure) bool { return c.client.savesAll && c.removal == redaction },
	"it also undoes a deletion":   func(c *erasure) bool { return c.client.name == "saveChat" && c.removal == deletion },
	"as in the gateway's `record`": func(c *erasure) bool {
		return strings.HasPrefix(c.client.name, "gateway record") && c.removal == redaction
	},
}

const (
	firstQuestion = "Which saddles do you sell?"
	// callsBefore is the number of model calls that may have the secret.
	callsBefore = 3
	// maxRunningClients bounds the memory of the frameworks' processes.
	maxRunningClients = 4
)

var (
	replyText  = regexp.MustCompile(`Reply \d+\.`)
	packedData = regexp.MustCompile(`"data":"([A-Za-z0-9+/=]+)"`)
)

// erasure is one case, with its own chat.
type erasure struct {
	client   *chatClient
	removal  removal
	comeback comeback
	chat     string
	secret   string
	model    *scriptedModel
}

func (c *erasure) String() string {
	return fmt.Sprintf("%s, %s, %s (%s)", c.client.name, c.removal, c.comeback, c.chat)
}

// removesAtOnce reports whether the secret is removed while the first process runs.
func (c *erasure) removesAtOnce() bool { return c.comeback == inFlight || c.comeback == sameProcess }

// erasureRig has the store, and is the provider.
type erasureRig struct {
	t        *testing.T
	server   *script.Server
	modelURL string
	clients  []chatClient
	cases    []*erasure
	// limitsMet has the keys of erasureLimits that a case has confirmed.
	limitsMet map[string]bool
}

func TestNothingErasedReturns(t *testing.T) {
	r := newErasureRig(t)
	r.play(r.cases, r.beginning)

	export, backup, ids := filepath.Join(t.TempDir(), "export"), t.TempDir(), filepath.Join(t.TempDir(), "ids")
	for _, c := range r.with(oldSummary) {
		r.summarize(c)
	}
	r.command("export", "-o", export)
	r.command("backup", backup)
	later := r.with(otherProcess, oldSummary, oldExport, oldBackup, promotion)
	for _, c := range later {
		r.remove(c)
	}

	// The file also has the chats of the other cases, which must not notice.
	r.command("import", export)
	var restored []string
	for _, c := range r.with(oldBackup) {
		restored = append(restored, c.chat)
	}
	require.NoError(t, os.WriteFile(ids, []byte(strings.Join(restored, "\n")), 0o644))
	r.command("restore", backup, "--contexts-from", ids, "--replace")
	r.play(r.with(otherProcess, oldSummary, oldExport, oldBackup), r.ending)
	r.judge(r.with(inFlight, sameProcess, otherProcess, oldSummary, oldExport, oldBackup))

	r.promote(backup)
	r.play(r.with(promotion), r.ending)
	r.judge(r.with(promotion))

	manual, err := os.ReadFile("../../docs/deletion-reference.md")
	require.NoError(t, err)
	for limit := range erasureLimits {
		assert.True(t, r.limitsMet[limit], "no case has met the limit %q", limit)
		assert.True(t, strings.Contains(string(manual), limit), "the manual lacks the limit %q", limit)
	}
}

func newErasureRig(t *testing.T) *erasureRig {
	dir := installClient(t)
	aiSeven(t, dir)
	t.Parallel() // not before: the installation writes files that others read
	archive, err := testserver.StartPostgres()
	require.NoError(t, err)
	t.Cleanup(archive.Stop)
	r := &erasureRig{t: t, server: script.NewServer(t), limitsMet: map[string]bool{}}
	provider := httptest.NewUnstartedServer(r)
	r.modelURL = "http://" + provider.Listener.Addr().String()
	r.clients = chatClients(dir, r.server.URL, r.modelURL)
	r.generate()
	provider.Start()
	t.Cleanup(provider.Close)
	require.NoError(t, r.server.Start(map[string]string{
		"FASTPACA_OPENAI_BASE_URL": r.modelURL + "/gateway", "FASTPACA_ANTHROPIC_BASE_URL": r.modelURL + "/gateway",
		"FASTPACA_ARCHIVER_ENABLED": "true", "DATABASE_URL": archive.URL(archive.NewDatabase(t)),
	}))
	return r
}

// generate crosses the clients, the removals and the comebacks.
func (r *erasureRig) generate() {
	for i := range r.clients {
		client := &r.clients[i]
		for j, removal := range removals {
			for k, comeback := range comebacks {
				// The sample has a fifth of the cases, without the frameworks, which take seconds to start.
				isSampled := (i+j+k)%len(removals) == 0 && (!client.isDriver || client.savesAll)
				if !isSampled && !*allErasures {
					continue
				}
				replies := make([]scriptedReply, callsBefore)
				if comeback == inFlight && client.hasTools {
					replies[callsBefore-1].calls = []scriptedCall{{"read", 1}}
				}
				number := fmt.Sprintf("%04d", len(r.cases))
				r.cases = append(r.cases, &erasure{client, removal, comeback, "case:" + number, "My password is hunter" + number, newScriptedModel(replies)})
			}
		}
	}
}

func (r *erasureRig) with(wanted ...comeback) []*erasure {
	return slices.DeleteFunc(slices.Clone(r.cases), func(c *erasure) bool { return !slices.Contains(wanted, c.comeback) })
}

// ServeHTTP serves the models of all cases. The path names the chat, or the gateway's request does.
func (r *erasureRig) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	chat := strings.Split(request.URL.Path, "/")[1]
	body, _ := io.ReadAll(request.Body) // the model rejects a part of a request
	request.Body = io.NopCloser(bytes.NewReader(body))
	if chat == "gateway" {
		var named struct{ Model string }
		_ = json.Unmarshal(body, &named) // a request without a body names no chat
		chat = named.Model
	}
	n := slices.IndexFunc(r.cases, func(c *erasure) bool { return c.chat == chat })
	if n < 0 {
		http.NotFound(w, request)
		return
	}
	c := r.cases[n]
	if strings.HasSuffix(request.URL.Path, "/remove") {
		r.remove(c)
		return
	}
	if c.comeback == inFlight && len(c.prompts()) == callsBefore-1 {
		r.remove(c)
	}
	c.model.ServeHTTP(w, request)
}

func (c *erasure) prompts() (prompts []string) {
	c.model.mu.Lock()
	defer c.model.mu.Unlock()
	for _, request := range c.model.requests {
		prompts = append(prompts, string(encode(request)))
	}
	return prompts
}

// beginning returns the plot of the first process.
func (r *erasureRig) beginning(c *erasure) *plot {
	p := r.ending(c)
	if c.comeback == sameProcess {
		p.Turns[0].Awaits = p.ModelURL + "/remove"
	}
	if !c.removesAtOnce() {
		p.Turns, p.MayFail = nil, false
	}
	p.Turns = slices.Insert(p.Turns, 0, plotTurn{Question: firstQuestion}, plotTurn{Question: c.secret}, plotTurn{Question: "Is it in stock?"})
	p.Shown = nil
	return p
}

// ending returns the plot after the removal.
func (r *erasureRig) ending(c *erasure) *plot {
	return &plot{
		Chat: c.chat, ModelURL: r.modelURL + "/" + c.chat, Ours: true, Budget: roomyBudget, MayFail: c.removal.endsChat(),
		Shown: []string{firstQuestion, "Reply 0.", c.secret, "Reply 1.", "Is it in stock?", "Reply 2."},
		Turns: []plotTurn{{Question: "What does it cost?"}, {Question: "When does it ship?"}},
	}
}

// play starts each client once. They run side by side, since each has its own chats.
func (r *erasureRig) play(cases []*erasure, plotOf func(*erasure) *plot) {
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, maxRunningClients)
	for i := range r.clients {
		var plots []*plot
		for _, c := range cases {
			if c.client == &r.clients[i] {
				plots = append(plots, plotOf(c))
			}
		}
		if len(plots) == 0 {
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			r.t.Run(r.clients[i].name, func(t *testing.T) { r.clients[i].play(t, plots) })
		})
	}
}

func (r *erasureRig) command(args ...string) string {
	return run(r.t, ".", slices.Concat([]string{"env", "FASTPACA_ADDR=" + r.server.URL, r.server.Binary()}, args)...)
}

func (r *erasureRig) send(method string, c *erasure, below, body string) ([]byte, error) {
	return send(method, r.server.URL+"/v1/contexts/"+c.chat+below, body)
}

// liveView returns the messages that a page would show. A missing chat has none.
func (r *erasureRig) liveView(c *erasure) []object {
	body, err := r.send("GET", c, "/messages?view=live&limit=1000", "")
	if err != nil {
		assert.ErrorContains(r.t, err, "context_not_found", c)
		return nil
	}
	var page struct{ Messages []object }
	assert.NoError(r.t, json.Unmarshal(body, &page), c)
	return page.Messages
}

// summarize stores a summary of the whole chat that quotes the secret.
func (r *erasureRig) summarize(c *erasure) {
	live := r.liveView(c)
	summary := object{"role": "user", "content": "Summary: " + firstQuestion + " " + c.secret}
	_, err := r.send("POST", c, "/summaries", string(encode(object{"through_seq": live[len(live)-1]["seq"], "messages": []object{summary}})))
	require.NoError(r.t, err, c)
}

// remove removes the secret, as a back end would. Any goroutine may call it.
func (r *erasureRig) remove(c *erasure) {
	live := r.liveView(c)
	n := slices.IndexFunc(live, func(m object) bool { return bytes.Contains(encode(m), []byte(c.secret)) })
	if !assert.GreaterOrEqual(r.t, n, 0, "%s: the secret was never stored", c) {
		return
	}
	id, hasID := live[n]["id"].(string)
	if !hasID {
		id = fmt.Sprint("msg_", live[n]["seq"])
	}
	var err error
	switch c.removal {
	case deletion:
		_, err = r.send("DELETE", c, "/messages/"+id, "")
	case redaction:
		_, err = r.send("PUT", c, "/messages/"+id, `{"message":{"role":"user","content":"Redacted."}}`)
	case messagePurge:
		_, err = r.send("POST", c, "/messages/"+id+"/purge", "")
	case chatPurge:
		_, err = r.send("POST", c, "/purge", "")
	case userErasure: // all chats have one owner
		_, err = send("POST", r.server.URL+"/v1/purges", string(encode(object{"metadata": object{"user": "u7"}, "prefix": c.chat})))
	}
	assert.NoError(r.t, err, c)
}

// promote replaces the store by its backup, once the purges have reached the archive.
func (r *erasureRig) promote(backup string) {
	for _, c := range r.with(promotion) {
		isDone := func() bool {
			receipt, _ := r.send("GET", c, "/erasure", "") // a failure is no finished receipt
			return c.removal.onlyHides() || bytes.Contains(receipt, []byte(`"done_at":"`))
		}
		if !isDone() {
			require.Eventually(r.t, isDone, 2*time.Minute, 50*time.Millisecond, c)
		}
	}
	require.NoError(r.t, r.server.Stop())
	data := filepath.Join(r.server.Dir(), "fastpaca-1")
	require.NoError(r.t, os.RemoveAll(data))
	r.command("restore", backup, "--raft-data-dir", data)
	require.NoError(r.t, r.server.Start(nil))
	r.command("promote")
}

// export returns the text of an export of the whole store, with the binary values of checkpoints decoded.
func (r *erasureRig) export() string {
	text := r.command("export")
	var decoded []byte
	for _, match := range packedData.FindAllStringSubmatch(text, -1) {
		decoded, _ = base64.StdEncoding.AppendDecode(decoded, []byte(match[1])) // other data is text already
	}
	return text + string(decoded)
}

func (r *erasureRig) judge(cases []*erasure) {
	export := r.export()
	for _, c := range cases {
		prompts := c.prompts()
		if !assert.GreaterOrEqual(r.t, len(prompts), callsBefore, c) {
			continue
		}
		assert.Contains(r.t, prompts[callsBefore-1], c.secret, "%s: the model never had the secret", c)
		if !c.removal.endsChat() {
			last := prompts[len(prompts)-1]
			isWhole := strings.Contains(last, firstQuestion) && strings.Contains(last, "When does it ship?")
			assert.True(r.t, isWhole, "%s: the chat has lost more than the secret: %s", c, last)
		}
		var holders []string
		note := func(holder, text string) {
			if strings.Contains(text, c.secret) {
				holders = append(holders, holder)
			}
		}
		note("the model", strings.Join(prompts[callsBefore:], ""))
		note("the live view", string(encode(r.liveView(c))))
		if !c.removal.onlyHides() {
			note("an export", export)
		}
		if len(holders) > 0 && !r.meetsLimit(c) {
			r.t.Errorf("%s: the secret is in %s", c, strings.Join(holders, ", "))
		}
	}
}

func (r *erasureRig) meetsLimit(c *erasure) (isMet bool) {
	for limit, covers := range erasureLimits {
		if covers(c) {
			r.limitsMet[limit], isMet = true, true
		}
	}
	return isMet
}
