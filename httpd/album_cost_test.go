package httpd

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"
	"runtime/debug"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// albumFileBytes is the size of each photo of an album in base64, and about that on disk.
const albumFileBytes = 3 * store.FreeLoad / 2

// album is a chat with a photo in each question. The questions have the ids q0, q1 and so on.
type album struct {
	*photoRig
	id, path string
}

// newAlbum returns an album that is on disk only.
func newAlbum(t *testing.T, photos int, settings string, o shard.Options) *album {
	if testing.Short() {
		t.Skip("it measures the reads of large messages")
	}
	suite.Sequential(t)
	a := &album{photoRig: newPhotoRig(t, o)}
	a.id = a.newID()
	a.path = "/v1/contexts/" + a.id
	a.serveLargeBodies(t)
	a.ok(201, "PUT", a.path, settings)
	image := make([]byte, albumFileBytes*3/4)
	for i := range photos {
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(image) // never fails
		part := `{"type":"file","mediaType":"image/png","url":"data:image/png;base64,` + base64.StdEncoding.EncodeToString(image) + `"}`
		question := fmt.Sprintf(`{"id":"q%d","role":"user","parts":[%s]}`, i, part)
		a.ok(201, "POST", a.path+"/messages", `{"messages":[`+question+`,{"role":"assistant","content":"A cat."}]}`)
	}
	if o.SpillBytes > 0 {
		a.await(t, func() bool {
			var v state.View
			return a.node.Read([]byte(a.id), &v) == state.CodeOK && v.First > uint64(photos)/2
		})
	}
	a.evictAll(t)
	return a
}

func (a *album) serveLargeBodies(t *testing.T) {
	a.rig = newRig(t, func(cfg *Config) {
		cfg.Store, cfg.MaxBodyBytes = &streamStore{a.node}, 2<<20
		cfg.ReadTimeout, cfg.WriteTimeout = testWait, testWait
	})
}

// filesRead returns how many photos a GET below the chat reads from disk.
func (a *album) filesRead(status int, below string) float64 {
	counter := &a.read[state.Of([]byte(a.id))]
	before := counter.Load()
	a.ok(status, http.MethodGet, a.path+below, "")
	return float64(counter.Load()-before) / albumFileBytes
}

// spillsAtOnce moves what no window needs to history files.
var spillsAtOnce = shard.Options{TailKeep: 1, SpillBytes: 1, ParkAfter: time.Hour}

const shortWindow = `{"token_budget":100,"policy":{"strategy":"last_n","config":{"limit":2,"keep_first":1}}}`

func TestOldFilesAreNotReadForAListOrARecentID(t *testing.T) {
	a := newAlbum(t, 8, shortWindow, spillsAtOnce)
	const firstWords = "/messages?view=live&limit=3&blocks=true"
	require.Less(t, a.filesRead(413, firstWords+"&small=true"), 0.1, "the chat is idle")

	a.filesRead(200, "/tail?limit=1") // loads the chat
	require.Less(t, a.filesRead(413, firstWords+"&small=true"), 0.1, "its first file is in a history file")
	require.Zero(t, a.filesRead(200, "/messages?view=live&from_seq=-1&small=true"))

	require.Less(t, a.filesRead(200, "/messages/q7"), 1.1)
	require.Greater(t, a.filesRead(200, firstWords), 0.9)
}

func TestFirstWindowReadsEachFileOnce(t *testing.T) {
	const photos = 40 // more than any provider accepts
	a := newAlbum(t, photos, `{"token_budget":1000000}`, shard.Options{})
	defer debug.SetGCPercent(debug.SetGCPercent(10)) // a page that is garbage would spare a read
	require.Less(t, a.filesRead(200, "/context?format=gemini"), photos+2.0)
}
