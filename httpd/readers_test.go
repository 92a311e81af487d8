package httpd

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/conversations"
	"github.com/fastpaca/context-store/feature/mcp"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/internal/testkit/apiclient"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// Every reader is tried on one chat. Each of its messages has a screenshot, and a letter as its label:
// three photos, a run with the id "run", a question that arrives before its last two steps, and two
// more photos. The model is the labels of its log and of its live view.
const (
	runLabels  = "abcdefghijklmnopqrstuvwx"
	logLabels  = "ABCabcdefghijklmnopqrstuvQwQxQYZ"
	liveLabels = "ABC" + runLabels + "QYZ"

	screenshotBytes = 70_000 // above retainBody
)

// reader is a request, or a call of an MCP tool. Package cli has the same test for its commands.
type reader struct {
	method, target, body string
	want                 string // the labels in its result
	// passes are the messages that it has to read beside those.
	passes string
}

const (
	readChat   = "/v1/contexts/chat"
	readLive   = readChat + "/messages?view=live"
	readItems  = "/v1/conversations/chat/items"
	byTool     = "tool"
	onlyNewest = "budget_tokens=2500" // beside the pinned first one
)

var readers = []reader{
	{method: "GET", target: readChat + "?edits=true&state=true"},
	{method: "GET", target: readChat + "/messages/B", want: "B"},
	{method: "GET", target: readChat + "/messages/Q", want: "Q"},
	{method: "GET", target: readChat + "/messages/run", want: runLabels},
	{method: "GET", target: readChat + "/messages/run?all=true&limit=2", want: "wx"},
	{method: "GET", target: readChat + "/messages/Q?all=true", want: "QQQ"},
	{method: "GET", target: readChat + "/messages?seq=6", want: "c"},
	{method: "GET", target: readChat + "/messages?from_seq=3&limit=3", want: "Cab"},
	{method: "GET", target: readChat + "/messages", want: logLabels},
	{method: "GET", target: readChat + "/tail?limit=3&before_seq=28", want: "vQw"},
	{method: "GET", target: readLive, want: liveLabels},
	{method: "GET", target: readLive + "&limit=3", want: "ABC"},
	{method: "GET", target: readLive + "&from_seq=-5&limit=1", want: "C"},
	{method: "GET", target: readLive + "&before_seq=29&limit=2", want: "BC"},
	{method: "GET", target: readLive + "&before_seq=31&limit=2", want: runLabels + "Q"},
	{method: "GET", target: readLive + "&before_seq=31&limit=3&steps=true", want: "wxQ"},
	{method: "GET", target: readLive + "&blocks=true", want: liveLabels + liveLabels},
	{method: "GET", target: readLive + "&format=ai-sdk&before_seq=30&limit=1", want: "C" + runLabels},
	{method: "GET", target: readLive + "&format=openai&limit=2", want: "AB"},
	{method: "GET", target: readItems + "?after=run&limit=2", want: "CB"},
	{method: "GET", target: readItems + "?after=run&order=asc", want: "QYZ"},
	{method: "GET", target: readItems + "/run", want: runLabels},
	{method: byTool, target: "read", body: `{"context_id":"chat","seq":27,"around":1}`, want: "vwx"},
	{method: "POST", target: readChat + "/fork", body: `{"id":"short","through":"B"}`, passes: "AB"},

	// Their job is the whole history, as is that of an export, which reads the pages of the log, and of a backup.
	{method: "GET", target: "/v1/search?context=chat&q=word10", want: "g", passes: logLabels},
	{method: byTool, target: "search", body: `{"context_id":"chat","query":"word10"}`, want: "g", passes: logLabels},
	{method: "POST", target: readChat + "/fork", body: `{"id":"long","through":"run"}`, passes: logLabels},
	{method: "GET", target: "/v1/contexts/long/messages?view=live", want: "ABC" + runLabels},
}

// windowReaders follow the others, since they keep what they read in memory. Then come the writes.
var windowReaders = []reader{
	{method: "GET", target: readChat + "/context?" + onlyNewest, want: "AZ"},
	{method: "POST", target: readChat + "/context/preview?" + onlyNewest, body: `{"messages":[` + sayHi + `]}`, want: "AZ"},
	{method: "POST", target: readChat + "/messages?window=true&" + onlyNewest, body: `{"message":` + sayHi + `}`, want: "AZ"},
	{method: "POST", target: readChat + "/steps?window=true&" + onlyNewest, body: apiclient.StepBody("after_seq", 29, "run", "Done."),
		want: "AZ"},
	{method: "PUT", target: readChat + "/messages/A", body: `{"message":` + sayHi + `}`},
	{method: "POST", target: readChat + "/messages/upsert", body: `{"message":` + apiclient.Message("B", "user", "Hi.") + `}`},
	{method: "GET", target: readChat + "/context", want: "C" + runLabels + "QYZ"},
	{method: "DELETE", target: readChat + "/messages/run"},
	{method: "POST", target: readChat + "/rewrite", body: `{"from":"Z"}`},
	{method: "POST", target: readChat + "/messages/purge?seq=26", passes: "QQQQ"},
	{method: "GET", target: readLive, want: "CY"},
}

// noReaders are the routes below a context that return no page or run. Streams send one message at a
// time, and a claim what fits its budget. idleRequests has their costs.
var noReaders = strings.Split(`PUT , DELETE , POST /create, PATCH /metadata, POST /restore, POST /import, POST /purge, POST /purge/if, `+
	`GET /erasure, DELETE /messages, POST /messages/{message_id}/purge, POST /compact, POST /summaries, POST /summaries/purge, `+
	`POST /summaries/claim, POST /usage, GET /stream, GET /events, GET /drafts/{key}, POST /drafts/{key}, DELETE /drafts/{key}, `+
	`GET /drafts/{key}/ui-stream, GET , POST , POST /items, DELETE /items/{item_id}`, ", ")

func TestReadersCoverAllRoutesAndTools(t *testing.T) {
	requireRow := func(method, pattern, name string) {
		target := regexp.MustCompile("^" + regexp.MustCompile(`\{\w+\}`).ReplaceAllString(pattern, `[^/?]+`) + `(\?|$)`)
		isRow := func(r reader) bool { return r.method == method && target.MatchString(r.target) }
		if !slices.ContainsFunc(slices.Concat(readers, windowReaders), isRow) && !slices.Contains(noReaders, name) {
			t.Errorf("add %s %s to readers or noReaders", method, pattern)
		}
	}
	for _, op := range allOperations(conversations.Routes()) {
		if _, below, ok := strings.Cut(string(op.route), "/{id}"); ok {
			requireRow(op.method, string(op.route), op.method+" "+below)
		}
	}
	list := newMCPRig(t).ok(200, "POST", "/mcp", `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`, "Accept: application/json, text/event-stream")
	tools := jsonscan.List(jsonscan.ParseFields([]byte(list)).Object("result").Get("tools"))
	require.NotEmpty(t, tools)
	for _, tool := range tools {
		requireRow(byTool, jsonscan.ParseFields(tool).Text("name"), "")
	}
}

func (g *photoRig) addLabeledChat(settings string) {
	g.chats++
	g.ok(201, "PUT", readChat, settings)
	lastStep := strings.Index(logLabels, "a")
	for i, label := range logLabels {
		image := make([]byte, screenshotBytes*3/4)
		_, _ = rand.NewChaCha8([32]byte{byte(label)}).Read(image) // never fails
		rest := fmt.Sprintf(`"token_count":1000,"parts":[{"type":"text","text":"~%c word%d"},`+
			`{"type":"file","mediaType":"image/png","url":"data:image/png;base64,%s"}]}}`, label, i+1, base64.StdEncoding.EncodeToString(image))
		switch {
		case strings.ContainsRune(runLabels, label):
			g.ok(200, "POST", readChat+"/steps", fmt.Sprintf(`{"after_seq":%d,"message":{"id":"run","role":"assistant",%s`, lastStep, rest))
			lastStep = i + 1
		case strings.IndexRune(logLabels, label) == i: // the steps write the copies
			g.ok(201, "POST", readChat+"/messages", fmt.Sprintf(`{"message":{"id":"%c","role":"user",%s`, label, rest))
		}
	}
}

func (g *photoRig) serveWithTools(t *testing.T) {
	g.rig = newRig(t, func(c *Config) {
		c.Store, c.MaxBodyBytes, c.Routes = &streamStore{g.node}, 8<<20, append(c.Routes, mcp.Routes("test")...)
	})
}

// readerResult has the costs of a reader in screenshots.
type readerResult struct {
	status          int
	labels          string
	read, allocated int
}

func (g *photoRig) try(r reader) (result readerResult) {
	runtime.GC() // a body that was only passed can be found until then
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	read := &g.read[state.Of([]byte("chat"))]
	read.Store(0)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	var output []byte
	switch r.method {
	case byTool:
		output = jsonscan.ParseFields([]byte(g.client().CallMCP(r.target, r.body))).Object("result").Get("structuredContent")
	default:
		ctx := requestCtx(r.method, r.target, r.body, "Host: localhost")
		g.s.handle(ctx)
		result.status, output = ctx.Response.StatusCode(), ctx.Response.Body()
	}
	runtime.ReadMemStats(&after)
	for _, text := range bytes.Split(output, []byte("~"))[1:] {
		result.labels += string(text[:1])
	}
	result.read, result.allocated = int(read.Load())/screenshotBytes, int(after.TotalAlloc-before.TotalAlloc)/screenshotBytes
	return result
}

// requireRejectedEarly tries the large reads while the caller has no room.
func (g *photoRig) requireRejectedEarly(t *testing.T, all []reader, mostRead int) {
	room := g.s.room
	defer func() { g.s.room = room }()
	g.s.room, g.s.roomWait = quota.NewRoom(1<<30), 0
	others := g.s.room.Share(quota.Caller{})
	others.Set(1 << 30)
	for _, r := range all {
		if r.method == "GET" && len(r.want) >= len(runLabels) && strings.Contains(r.target, "/chat/") {
			result := g.try(r)
			assert.Equal(t, 503, result.status, r.target)
			assert.LessOrEqual(t, result.read, mostRead, r.target)
		}
	}
}

func TestReadersFollowTheSizeOfTheirResult(t *testing.T) {
	if testing.Short() {
		t.Skip("it measures the reads of large messages")
	}
	suite.Sequential(t) // the race detector also adds to the allocations
	// Each processor has its own pools, so a move to another would allocate their buffers again.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	g := newPhotoRig(t, shard.Options{})
	g.addLabeledChat(`{"token_budget":100000,"policy":"budget"}`)
	g.evictAll(t)
	g.awaitSpareSegment(t)
	g.serveWithTools(t)
	g.requireRejectedEarly(t, slices.Concat(readers, windowReaders), 2)
	for _, r := range slices.Concat(readers, windowReaders) {
		name, result, size := r.method+" "+r.target, g.try(r), len(r.want+r.passes)
		assert.Less(t, result.status, 300, name)
		assert.Equal(t, r.want, result.labels, name)
		assert.LessOrEqual(t, result.read, size+2, name)
		// Allocations are counted for the whole process, so those of clients and of the log would add to them.
		if r.method == "GET" {
			assert.LessOrEqual(t, result.allocated, r.copies()*size+len(runLabels), name)
		}
	}
}

// copies returns how often a read may allocate its messages: to load, convert and send them.
func (r reader) copies() int {
	if strings.Contains(r.target, "/items") || strings.Contains(r.target, "format=openai") {
		return 16 // files are decoded, and written in another form
	}
	if strings.Contains(r.target, "format=") || strings.Contains(r.target, "blocks=") {
		return 5
	}
	if strings.HasSuffix(r.target, "/context") {
		return 4 // a window joins its runs after it is rendered
	}
	return 3
}

// History files have no sizes and keys, so a plan reads the messages that it passes.
func TestReadersOfHistoryFiles(t *testing.T) {
	if testing.Short() {
		t.Skip("it measures the reads of large messages")
	}
	suite.Sequential(t)
	g := newPhotoRig(t, shard.Options{TailKeep: 1, SpillBytes: 1})
	g.addLabeledChat(`{"token_budget":100,"policy":{"strategy":"last_n","config":{"limit":1}}}`)
	g.await(t, func() bool {
		var v state.View
		return g.node.Read([]byte("chat"), &v) == state.CodeOK && v.First > 20
	})
	g.serveWithTools(t)
	for _, r := range readers {
		result := g.try(r)
		assert.Equal(t, r.want, result.labels, r.target)
		assert.LessOrEqual(t, result.read, len(logLabels), r.target)
	}
	g.requireRejectedEarly(t, readers, 1<<20/screenshotBytes+2) // what may be loaded without room
	g.s.maxAnswer = 3 * screenshotBytes                         // the run exceeds what a plan keeps
	require.Equal(t, runLabels, g.try(reader{method: "GET", target: readLive + "&before_seq=30"}).labels)
}
