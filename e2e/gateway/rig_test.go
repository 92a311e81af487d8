package gateway

import (
	"testing"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
)

type doc = testnode.Doc

const chat, messages, responses = testnode.Chat, testnode.Messages, testnode.Responses

var (
	protocols               = testnode.Paths
	user, assistant, system = testnode.User, testnode.Assistant, testnode.System
	contextPath             = testnode.ContextPath
)

// rig is the real binary with a scripted provider.
type rig struct {
	testnode.Rig
	server *script.Server
}

func newRig(t *testing.T, nodes int, settings map[string]string) *rig {
	t.Helper()
	server := script.NewCluster(t, nodes)
	t.Parallel()
	return &rig{*testnode.Attach(t, server.URLs, server.Start, settings), server}
}
