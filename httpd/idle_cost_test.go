package httpd

import (
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/conversations"
	"github.com/fastpaca/context-store/feature/gateway"
	"github.com/fastpaca/context-store/internal/testkit/apiclient"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/storetest"
	"github.com/fastpaca/context-store/wal/walfs"
)

const (
	photoBytes = 34_000
	// storedPhoto adds the message around a photo, and the headers and index pages of its file.
	storedPhoto = photoBytes * 12 / 10
	// backgroundBytes allows for what an idle node allocates during a request.
	backgroundBytes = photoBytes

	photoSegmentBytes = 4 << 20
)

// photoRig is a server on a real node that counts the bytes read from its cold tier.
type photoRig struct {
	*rig
	disk  walfs.FS
	node  *shard.Node
	read  [state.Shards]atomic.Int64
	chats int // that newID has named

	photos []string // the messages of addChat
	manual bool     // the node works only during await, and so serves no writes
}

func newPhotoRig(t *testing.T, o shard.Options) *photoRig {
	g := &photoRig{}
	g.disk = walfs.NewFaulty(walfs.NewMem(), func(c walfs.Call) walfs.Fault {
		cold := strings.Contains(c.Path, "/idle/") || strings.Contains(c.Path, "/history/")
		if cold && c.Op == walfs.OpRead && !inBackground() {
			group, _ := strconv.Atoi(filepath.Base(c.Path)[:3])
			g.read[group].Add(int64(c.Len))
		}
		return walfs.Fault{}
	})
	g.start(t, o)
	t.Cleanup(func() { require.NoError(t, g.node.Close()) })
	storetest.Upgrade(t, g.node)
	return g
}

// start opens a node and a server on the rig's disk.
func (g *photoRig) start(t *testing.T, o shard.Options) {
	o.Dir, o.FS, o.SegmentBytes, o.RequestTimeout = "/data", g.disk, photoSegmentBytes, testWait
	n, err := shard.Open(o)
	require.NoError(t, err)
	g.node, g.manual = n, o.Manual
	g.await(t, func() bool { ok, _ := n.Ready(); return ok })
	g.rig = newRig(t, withProvider(t, http.HandlerFunc(sayDone), &gateway.Metrics{}), func(cfg *Config) {
		cfg.Store, cfg.MaxBodyBytes = &streamStore{n}, 1<<20
		cfg.ReadTimeout, cfg.WriteTimeout = testWait, testWait
	})
}

// await waits for a state of the node. A manual node gets one tick before each look.
func (g *photoRig) await(t *testing.T, reached func() bool) {
	t.Helper()
	require.Eventually(t, func() bool {
		if g.manual {
			g.node.TickAll()
			for g.node.StepLoops() || g.node.StepWAL() || g.node.StepSnapshots() {
				continue
			}
		}
		return reached()
	}, testWait, time.Millisecond)
}

func sayDone(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "application/json")
	_, _ = io.WriteString(w, `{"id":"c","choices":[{"index":0,"message":{"role":"assistant","content":"Done."},"finish_reason":"stop"}]}`)
}

// evictAll moves all chats to the cold tier, and leaves a node that evicts nothing. No chat may be
// evicted while it is written: a snapshot would find it active, and keep it out of the cold tier.
func (g *photoRig) evictAll(t *testing.T) {
	require.NoError(t, g.node.Close())
	g.start(t, shard.Options{ParkAfter: 50 * time.Millisecond})
	g.awaitEvictions(t)
	require.NoError(t, g.node.Close())
	g.start(t, shard.Options{})
}

// awaitEvictions waits until no chat is in memory.
func (g *photoRig) awaitEvictions(t *testing.T) {
	g.await(t, func() bool {
		var st shard.Stats
		g.node.Stats(&st)
		return int(st.Parked) == g.chats
	})
}

// awaitSpareSegment waits until the log has prepared its next segment. That allocates a megabyte,
// which would count for whichever request ran meanwhile.
func (g *photoRig) awaitSpareSegment(t *testing.T) {
	const dir = "/data/wal"
	isSpare := func(name string) bool {
		f, err := g.disk.Open(filepath.Join(dir, name))
		if err != nil {
			return false // renamed meanwhile
		}
		defer f.Close()
		size, err := f.Size()
		return err == nil && size == photoSegmentBytes && filepath.Ext(name) != ".wal"
	}
	g.await(t, func() bool {
		names, err := g.disk.List(dir)
		return err == nil && slices.ContainsFunc(names, isSpare)
	})
}

// newID names a chat in a shard of its own, so that no work for another chat touches it.
func (g *photoRig) newID() string {
	for i := 0; ; i++ {
		id := fmt.Sprintf("chat-%05d", i)
		if int(state.Of([]byte(id))) == g.chats {
			g.chats++
			return id
		}
	}
}

// inBackground reports whether the caller is one of a node's own goroutines that rewrite files, which
// can run beside any request.
func inBackground() bool { return backgroundWork.Match(debug.Stack()) }

var backgroundWork = regexp.MustCompile(`\(\*(compactor|spiller|eraser|snapshotter)\)`)

// photoPart returns the nth photo, which hardly compresses.
func photoPart(n int) string {
	image := make([]byte, photoBytes*3/4)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(image) // never fails
	return `{"type":"image","source":{"type":"base64","media_type":"image/png","data":"` + base64.StdEncoding.EncodeToString(image) + `"}}`
}

func photoMessage(n int) string {
	return fmt.Sprintf(`{"id":"m%d","role":"user","content":[%s]}`, n, photoPart(n))
}

// addChat creates a context with so many photos, whose ids are m1, m2 and so on.
func (g *photoRig) addChat(id, settings string, photos int) {
	for n := len(g.photos); n < photos; n++ {
		g.photos = append(g.photos, photoMessage(n+1))
	}
	for some := range slices.Chunk(g.photos[:photos], 10) {
		g.ok(201, "POST", "/v1/contexts/"+id+"/messages?create=true", `{"context":`+settings+`,"messages":[`+strings.Join(some, ",")+`]}`)
	}
}

// cost returns the bytes that a request reads from the cold tier. id takes the place of ID in path.
func (g *photoRig) cost(t *testing.T, id string, status int, method, path, body string) int {
	read := &g.read[state.Of([]byte(id))]
	before := read.Load()
	request, err := http.NewRequest(method, "http://"+g.addr+strings.Replace(path, "ID", id, 1), strings.NewReader(body))
	require.NoError(t, err)
	if status == http.StatusSwitchingProtocols {
		request.Header = http.Header{
			"Connection": {"Upgrade"}, "Upgrade": {"websocket"},
			"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"dGhlIHNhbXBsZSBub25jZQ=="},
		}
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, response.ContentLength)) // nothing of a stream
	require.NoError(t, err)
	require.Equal(t, status, response.StatusCode, "%.300s", text)
	return int(read.Load() - before)
}

// photosOnDisk returns about how many photos of a chat are not in memory.
func (g *photoRig) photosOnDisk(t *testing.T, id string) int {
	runtime.GC() // a body that was only passed can be found until then
	return g.cost(t, id, 200, "GET", idleChat+"/messages?limit=1000", "") / photoBytes
}

// reach is how much of an idle chat a request may read.
type reach int

const (
	noPhoto    reach = iota // less than a sixth of one
	somePhotos              // with ten times the history, at most twice as much
	allPhotos               // each once, and they do not stay in memory
)

type idleRequest struct {
	reach              reach
	status             int
	method, path, body string
}

const (
	idleChat = "/v1/contexts/ID"
	sayHi    = `{"role":"user","content":"Hi."}`
)

var idleRequests = []idleRequest{
	{noPhoto, 200, "GET", idleChat + "?edits=true&stale_thinking=true&incarnation=true", ""},
	{noPhoto, 200, "GET", "/v1/contexts?prefix=ID", ""},
	{noPhoto, 200, "PUT", idleChat, `{"merge_metadata":{"title":"new"},"ttl_seconds":3600}`},
	{noPhoto, 412, "POST", idleChat + "/create", `{}`},
	{noPhoto, 200, "PATCH", idleChat + "/metadata", `{"metadata":{"title":"new"},"if_metadata_version":0}`},
	{noPhoto, 204, "DELETE", idleChat, ""},
	{noPhoto, 404, "DELETE", idleChat + "?if_incarnation=1.0", ""},
	{noPhoto, 200, "POST", idleChat + "/restore", ""},
	{noPhoto, 404, "GET", idleChat + "/erasure", ""},
	{noPhoto, 200, "GET", "/v1/conversations/ID", ""},
	{noPhoto, 200, "POST", "/v1/conversations/ID", `{"metadata":{"title":"new"}}`},
	{noPhoto, 200, "DELETE", "/v1/conversations/ID", ""},
	{noPhoto, 409, "POST", idleChat + "/purge/if?if_version=99", ""},

	{somePhotos, 200, "GET", idleChat + "?state=true", ""},
	{somePhotos, 200, "PUT", idleChat, `{"token_budget":50000}`},
	{somePhotos, 409, "POST", idleChat + "/import", `{"context":{"last_seq":99}}`},
	{somePhotos, 200, "GET", idleChat + "/tail?limit=1", ""},
	{somePhotos, 200, "GET", idleChat + "/messages?limit=2", ""},
	{somePhotos, 200, "GET", idleChat + "/messages?view=live&limit=2", ""},
	{somePhotos, 200, "GET", idleChat + "/context", ""},
	{somePhotos, 200, "POST", idleChat + "/context/preview", `{"messages":[` + sayHi + `]}`},
	{somePhotos, 201, "POST", idleChat + "/messages?window=true&format=anthropic", `{"message":` + sayHi + `}`},
	{somePhotos, 200, "DELETE", idleChat + "/messages?seq=2", ""},
	{somePhotos, 200, "POST", idleChat + "/rewrite", `{"from_seq":2,"messages":[` + sayHi + `]}`},
	{somePhotos, 409, "POST", idleChat + "/steps", apiclient.StepBody("replace_seq", 2, "a", "Yes.")},
	{somePhotos, 200, "POST", idleChat + "/compact", `{"replacement":[` + sayHi + `]}`},
	{somePhotos, 200, "POST", idleChat + "/summaries", `{"through_seq":2,"messages":[` + sayHi + `]}`},
	{somePhotos, 200, "POST", idleChat + "/summaries/claim?budget_tokens=2500", ""},
	{somePhotos, 404, "POST", idleChat + "/summaries/purge", ""},
	{somePhotos, 200, "POST", idleChat + "/usage", `{"used_tokens":10,"input_tokens":70}`},
	{somePhotos, 201, "POST", idleChat + "/fork", `{"id":"fork-of-ID","through_seq":2}`},
	{somePhotos, 200, "GET", idleChat + "/events", ""},
	{somePhotos, 101, "GET", idleChat + "/stream", ""},
	{somePhotos, 200, "POST", idleChat + "/drafts/a", `{"text":"Yes"}`},
	{somePhotos, 200, "GET", idleChat + "/drafts/a", ""},
	{somePhotos, 204, "DELETE", idleChat + "/drafts/a", ""},
	{somePhotos, 204, "GET", idleChat + "/drafts/a/ui-stream", ""},
	{somePhotos, 200, "GET", "/v1/conversations/ID/items?limit=1", ""},
	{somePhotos, 200, "POST", "/v1/conversations/ID/items", `{"items":[` + sayHi + `]}`},
	{somePhotos, 200, "POST", "/v1/gateway/ID/v1/chat/completions", `{"model":"m","messages":[` + sayHi + `]}`},
	{somePhotos, 200, "GET", idleChat + "/messages/m1", ""},
	{somePhotos, 200, "PUT", idleChat + "/messages/m1", `{"message":` + sayHi + `}`},
	{somePhotos, 200, "DELETE", idleChat + "/messages/m1", ""},
	{somePhotos, 200, "POST", idleChat + "/messages/upsert", `{"messages":[{"id":"m1","role":"user","content":"Hi."}]}`},
	{somePhotos, 200, "GET", "/v1/conversations/ID/items/m1", ""},
	{somePhotos, 200, "DELETE", "/v1/conversations/ID/items/m1", ""},

	// Their job is the whole history.
	{allPhotos, 200, "GET", idleChat + "/messages?limit=1000", ""},
	{allPhotos, 200, "GET", "/v1/search?context=ID&q=nothing", ""},

	// Purges come last, since their erasure runs beside later requests.
	{noPhoto, 202, "POST", idleChat + "/purge", ""},
	{somePhotos, 202, "POST", idleChat + "/messages/m1/purge", ""},
	{somePhotos, 202, "POST", idleChat + "/messages/purge?seq=1", ""},
}

func TestIdleRequestsCoverAllRoutes(t *testing.T) {
	parameter := regexp.MustCompile(`\{\w+\}`)
	for _, op := range allOperations(conversations.Routes()) {
		pattern := regexp.MustCompile("^" + parameter.ReplaceAllString(string(op.route), `[^/?]+`) + `(\?|$)`)
		covered := slices.ContainsFunc(idleRequests, func(r idleRequest) bool { return r.method == op.method && pattern.MatchString(r.path) })
		if op.namesContext() && !covered {
			t.Errorf("add %s %s to idleRequests", op.method, op.route)
		}
	}
}

// idleCost is what a request has cost, in bytes.
type idleCost struct{ read, allocated int }

func (g *photoRig) measure(t *testing.T, id string, r idleRequest) idleCost {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	read := g.cost(t, id, r.status, r.method, r.path, strings.Replace(r.body, "-ID", "-"+id, 1))
	runtime.ReadMemStats(&after)
	return idleCost{read, int(after.TotalAlloc - before.TotalAlloc)}
}

func TestRequestsOnIdleChatsReadWhatTheyNeed(t *testing.T) {
	suite.AllShards(t) // each request takes two shards, so 16 would need many nodes
	suite.Sequential(t)
	for batch := range slices.Chunk(idleRequests, state.Shards/2) {
		compareHistories(t, batch)
	}
}

// compareHistories sends each request to a short and a long idle chat, and checks what they read and allocate.
func compareHistories(t *testing.T, requests []idleRequest) {
	// The policy budget would store the first photo with the header, and look at all photos in its reach for a rewrite.
	const photos, settings = 3, `{"token_budget":2500,"policy":"last_n"}`
	g := newPhotoRig(t, shard.Options{})
	ids := make([][2]string, len(requests))
	for i := range ids {
		ids[i] = [2]string{g.newID(), g.newID()}
		g.addChat(ids[i][0], settings, photos)
		g.addChat(ids[i][1], settings, 10*photos)
	}
	g.evictAll(t)
	g.awaitSpareSegment(t)
	// A collection would empty the pools, and drop bodies between two looks of one request.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for i, r := range requests {
		t.Run(r.method+" "+r.path, func(t *testing.T) {
			short, long := g.measure(t, ids[i][0], r), g.measure(t, ids[i][1], r)
			switch r.reach {
			case noPhoto:
				require.Less(t, long.read, photoBytes/6)
			case somePhotos:
				require.Greater(t, short.read, photoBytes/2, "the chat was not idle")
				require.LessOrEqual(t, long.read, 2*short.read)
			case allPhotos:
				require.LessOrEqual(t, long.read, 10*photos*storedPhoto)
				if r.method == "GET" {
					require.Greater(t, g.photosOnDisk(t, ids[i][1]), 8*photos)
				}
				return
			}
			erasing := r.status == http.StatusAccepted // the first purge allocates beside the second
			if !erasing {
				require.LessOrEqual(t, long.allocated, 2*short.allocated+backgroundBytes)
			}
		})
	}
}

func TestOldPhotosAreReadOnce(t *testing.T) {
	suite.Sequential(t)
	const photos = 100
	g := newPhotoRig(t, shard.Options{TailKeep: 2, SpillBytes: 1})
	g.addChat("chat", `{"token_budget":100,"policy":{"strategy":"last_n","config":{"limit":2}}}`, photos)
	require.Eventually(t, func() bool {
		var v state.View
		return g.node.Read([]byte("chat"), &v) == state.CodeOK && v.First > photos*3/4
	}, testWait, time.Millisecond)
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would drop bodies between two looks
	for path, most := range map[string]int{
		"/v1/conversations/chat/items?order=asc&limit=100":  photos,
		"/v1/conversations/chat/items?order=desc&limit=100": photos,
		"/v1/contexts/chat/messages?seq=63":                 2, // one block
		"/v1/search?context=chat&q=nothing":                 photos,
	} {
		t.Run(path, func(t *testing.T) { require.LessOrEqual(t, g.cost(t, "chat", 200, "GET", path, ""), most*storedPhoto) })
	}
}

func TestSummaryReadsNoCoveredPhotos(t *testing.T) {
	suite.Sequential(t)
	g := newPhotoRig(t, shard.Options{})
	id := g.newID()
	g.addChat(id, `{"token_budget":2500}`, 30)
	g.evictAll(t)
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would drop bodies between two looks
	read := g.cost(t, id, 200, "POST", idleChat+"/summaries", `{"through_seq":28,"messages":[`+sayHi+`]}`)
	require.Less(t, read, 6*storedPhoto)
}
