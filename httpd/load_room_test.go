package httpd

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// These readers return little, but have to look at large messages on disk.
func TestReadersTakeRoomBeforeTheyLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("it measures the reads of large messages")
	}
	suite.Sequential(t)
	const photos, size = 4, 3 * store.FreeLoad / 2
	g := newPhotoRig(t, shard.Options{TailKeep: 1, SpillBytes: 1})
	g.serveWithTools(t)
	g.ok(201, "PUT", readChat, `{"token_budget":100,"policy":{"strategy":"last_n","config":{"limit":1}}}`)
	image := make([]byte, size*3/4)
	for i := range photos {
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(image) // never fails
		part := `{"type":"file","mediaType":"image/png","url":"data:image/png;base64,` + base64.StdEncoding.EncodeToString(image) + `"}`
		g.ok(201, "POST", readChat+"/messages", fmt.Sprintf(`{"message":{"id":"p%d","role":"user","token_count":80,"parts":[%s]}}`, i, part))
	}
	for range 20 {
		g.ok(201, "POST", readChat+"/messages", `{"message":{"role":"user","content":"And?","token_count":80}}`)
	}
	g.await(t, func() bool {
		var v state.View
		return g.node.Read([]byte("chat"), &v) == state.CodeOK && v.First > photos/2
	})

	// The window now reaches the photos again.
	g.ok(200, "PUT", readChat, `{"token_budget":1900,"policy":{"strategy":"budget","config":{"keep_first":0}}}`)

	g.s.roomWait = 0
	for _, r := range []reader{
		{method: "GET", target: readChat + "/messages/missing"},
		{method: "GET", target: readChat + "/context"},
		{method: "POST", target: readChat + "/summaries/claim?budget_tokens=100", body: `{}`},
	} {
		others := g.s.room.Share(quota.Caller{})
		others.Extend(1<<30, 0) // no other request may exceed the room
		result := g.try(r)
		assert.Equal(t, 503, result.status, r.target)
		assert.Less(t, result.read*screenshotBytes, size/2, r.target)

		others.Release()
		result = g.try(r)
		assert.Contains(t, []int{200, 404}, result.status, r.target)
		assert.Greater(t, result.read*screenshotBytes, size/2, r.target)
	}
}

// A fork holds its pages outside the request memory.
func TestFeaturesCanBoundTheBytesOfAPage(t *testing.T) {
	g := newRig(t)
	g.ok(201, "PUT", readChat, "")
	for range 4 {
		g.ok(201, "POST", readChat+"/messages", `{"message":{"role":"user","content":"`+strings.Repeat("a", 1000)+`"}}`)
	}
	for bytes, want := range map[uint64]int{0: 4, 1: 1, 2500: 2} {
		page, err := g.s.self.Chat("chat").Page(t.Context(), core.Range{From: 1, Bytes: bytes})
		require.NoError(t, err)
		assert.Len(t, page.Messages, want, bytes)
	}
}
