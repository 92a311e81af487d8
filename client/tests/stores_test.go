package tests

import (
	"strings"
	"testing"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/e2e/script"
	"github.com/stretchr/testify/require"
)

const apiKey = "key-of-the-tests"

// store is a running store and its client, which the application would have.
type store struct {
	*script.Server
	*client.Client
}

func start(t *testing.T, nodes int) store {
	s := script.NewCluster(t, nodes)
	require.NoError(t, s.Start(map[string]string{
		"FASTPACA_API_KEY": apiKey, "FASTPACA_TOKEN_SECRET": "a secret of the tests of the client", "FASTPACA_TAIL_KEEP": "20",
	}))
	return store{s, &client.Client{Addr: strings.Join(s.URLs, ","), Key: apiKey}}
}

func TestOneNode(t *testing.T) {
	s := start(t, 1)
	t.Run("API", s.testAPI)
	t.Run("API of the store", s.testStoreAPI)
	t.Run("create with a write", s.testCreateWithWrite)
	t.Run("get", s.testGet)
	t.Run("owner", s.testOwner)
	t.Run("another owner", s.testAnotherOwner)
	t.Run("ForOwner", s.testForOwner)
	for name := range ownedHandles {
		t.Run("changing hands after "+name, func(t *testing.T) { s.testChangingHands(t, name) })
	}
	t.Run("transfer", s.testTransfer)
	t.Run("list of an owner", s.testListOfAnOwner)
	t.Run("bad owner", s.testBadOwner)
	t.Run("dropped options", s.testDroppedOptions)
	t.Run("events", s.testEvents)
	t.Run("draft", s.testDraft)
	t.Run("installed elsewhere", s.testInstalledElsewhere)
	t.Run("kill -9", s.testKillNine)
	t.Run("events from disk", s.testEventsFromDisk)
}

func TestThreeNodes(t *testing.T) {
	s := start(t, 3)
	t.Run("draft", s.testDraft)
	t.Run("kill -9", s.testKillNine)
}
