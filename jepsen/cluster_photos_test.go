package jepsen

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/jepsen/released"
	"github.com/fastpaca/context-store/shard/state"
)

// photoBytes is the size of a photo. Gemini accepts 12 of them.
const photoBytes = 1_200_000

// album is a chat with a photo in each question.
type album struct {
	path   string
	photos []string // their URLs
}

// TestReleasesWithPhotos upgrades the previous release node by node, back under the hold, and up again. One chat has
// more photos than a provider accepts, and the other keeps its first one before a cut. Both are idle at each restart.
func TestReleasesWithPhotos(t *testing.T) {
	if !*everyRelease {
		t.Skip("takes minutes: make upgrade-all")
	}
	const hold = "FASTPACA_UPGRADE=hold"
	previous := released.Newest()
	old, err := released.Build(previous.Commit, t.TempDir())
	require.NoError(t, err)
	c := newCluster(t, 3, "FASTPACA_MAX_BODY_BYTES=2MiB", "FASTPACA_WAL_SEGMENT_BYTES=16MiB", "FASTPACA_WAL_SOFT_LIMIT_BYTES=64MiB",
		"FASTPACA_PARK_AFTER_MS=200")
	for _, n := range c.nodes {
		n.bin = old
	}
	c.start()
	c.awaitRules(previous.Rules)
	for _, n := range c.nodes {
		n.env = append(slices.Clip(n.env), hold) // from its next start on
	}
	long, cut := c.newAlbum("long", 100_000, 14), c.newAlbum("cut", 6000, 6)

	restartWithPhotos := func(n *node, bin string) {
		c.until("both chats are idle", func() bool { return n.metric("fastpaca_shard_contexts_parked") == 2 })
		c.restart(n, bin)
		for _, a := range []*album{long, cut} {
			c.addPhoto(n, a)
			c.checkAlbum(n, a)
		}
		window := c.text(n, cut.path+"/context")
		require.True(t, strings.Contains(window, cut.photos[0]), "the first photo is pinned")
		require.False(t, strings.Contains(window, cut.photos[1]), "the second photo is cut")
	}
	for _, bin := range []string{"", old, ""} {
		for _, n := range c.nodes {
			restartWithPhotos(n, bin)
		}
	}
	for _, n := range c.nodes {
		require.EqualValues(t, previous.Rules, n.metric("fastpaca_rules"))
	}
	for _, n := range c.nodes {
		n.env = slices.DeleteFunc(n.env, func(v string) bool { return v == hold })
		c.restart(n, "")
	}
	c.awaitRules(state.NewestRules)
	for _, n := range c.nodes {
		restartWithPhotos(n, "") // from records that refer to their files
		require.True(t, strings.Contains(c.text(n, long.path+"/context?format=gemini"), "removed to fit the request"))
	}
}

func (c *cluster) newAlbum(id string, budget, photos int) *album {
	c.t.Helper()
	a := &album{path: "/v1/contexts/" + id}
	c.nodes[0].must(http.StatusCreated, "PUT", a.path, map[string]any{"token_budget": budget}, nil)
	for range photos {
		c.addPhoto(c.nodes[0], a)
	}
	return a
}

// addPhoto appends an exchange exactly once.
func (c *cluster) addPhoto(n *node, a *album) {
	c.t.Helper()
	image := make([]byte, photoBytes)
	_, _ = rand.NewChaCha8([32]byte{byte(len(a.photos)), byte(len(a.path))}).Read(image) // never fails
	url := "data:image/png;base64," + base64.StdEncoding.EncodeToString(image)
	var before struct{ Version uint64 }
	require.NoError(c.t, json.Unmarshal([]byte(c.text(n, a.path)), &before))
	body := fmt.Appendf(nil, `{"if_version":%d,"messages":[{"role":"user","content":[{"type":"image_url","image_url":{"url":"%s"}}]},`+
		`{"role":"assistant","content":"A cat."}]}`, before.Version, url)
	c.until("a photo is appended", func() bool {
		code, err := n.call("POST", a.path+"/messages", body, nil)
		return err == nil && (code == http.StatusCreated || code == http.StatusConflict)
	})
	a.photos = append(a.photos, url)
}

// checkAlbum demands each photo at its seq.
func (c *cluster) checkAlbum(n *node, a *album) {
	c.t.Helper()
	for i, url := range a.photos {
		stored := c.text(n, fmt.Sprintf("%s/messages?seq=%d", a.path, 2*i+1))
		require.True(c.t, strings.Contains(stored, `"`+url+`"`), "photo %d of %s", i, a.path)
	}
}

// text returns the response to a GET.
func (c *cluster) text(n *node, path string) string {
	c.t.Helper()
	var response json.RawMessage
	c.until("a response to "+path, func() bool {
		code, err := n.call("GET", path, nil, &response)
		return err == nil && code == http.StatusOK
	})
	return string(response)
}
