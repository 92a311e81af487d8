package sizes

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// timeout bounds each wait for a node on a busy machine.
const timeout = 5 * time.Minute

// site has what the nodes of one test share.
type site struct {
	bin      string
	settings map[string]string
}

func newSite(t *testing.T, bin string, settings ...map[string]string) *site {
	provider := httptest.NewServer(testnode.NewProvider(t))
	t.Cleanup(provider.Close)
	s := &site{bin: bin, settings: testnode.Settings(provider.URL, nil)}
	for _, more := range settings {
		maps.Copy(s.settings, more)
	}
	return s
}

func (s *site) env() (env []string) {
	for name, value := range s.settings {
		env = append(env, name+"="+value)
	}
	return env
}

// run runs a command of the binary, which must succeed.
func (s *site) run(t *testing.T, args ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), s.bin, args...)
	command.Env = s.env()
	output, err := command.CombinedOutput()
	require.NoError(t, err, "%s", output)
}

// node is a running server.
type node struct {
	*testnode.Rig
	process *proc.Child
}

func newDir(t *testing.T) string { return filepath.Join(t.TempDir(), "data") }

func (s *site) start(t *testing.T, dir string) *node {
	process, err := proc.Server{Bin: s.bin, Dir: dir, Env: s.env()}.Serve()
	require.NoError(t, err)
	t.Cleanup(process.Kill)
	return &node{Rig: &testnode.Rig{T: t, URL: "http://" + process.Addr.String(), Key: testnode.AdminKey}, process: process}
}

// send is Do with the retries of a client, since a small node rejects writes until a snapshot has made room.
func (n *node) send(method, path, body string, headers ...string) (result testnode.Result) {
	n.T.Helper()
	isFinal := func() bool {
		result = n.Do(method, path, body, headers...)
		return result.Status != http.StatusServiceUnavailable
	}
	require.Eventually(n.T, isFinal, timeout, 10*time.Millisecond)
	require.NoError(n.T, result.Err)
	return result
}

// ok is send for a request that must succeed.
func (n *node) ok(method, path, body string, headers ...string) jsonscan.Fields {
	n.T.Helper()
	result := n.send(method, path, body, headers...)
	require.Less(n.T, result.Status, 300, "%s %s: %.300s", method, path, result.Text)
	return result.Fields()
}

// picture has the digests of a chat.
type picture struct {
	Log, Window []string
	Fields      map[string]string
}

func digest(text []byte) string { return fmt.Sprintf("%d bytes, %x", len(text), sha256.Sum256(text)) }

func digests(messages [][]byte) (all []string) {
	for _, m := range messages {
		all = append(all, digest(m))
	}
	return all
}

// log returns the digests of all messages of a chat.
func (n *node) log(id string) (all []string) {
	for {
		page := n.ok("GET", fmt.Sprintf("%s/messages?from_seq=%d&limit=1000", testnode.ContextPath(id), len(all)+1), "")
		messages := jsonscan.List(page.Get("messages"))
		if len(messages) == 0 {
			return all
		}
		all = slices.Concat(all, digests(messages))
	}
}

func (n *node) picture(id string) picture {
	path := testnode.ContextPath(id)
	p := picture{Log: n.log(id), Fields: map[string]string{}}
	p.Window = digests(jsonscan.List(n.ok("GET", path+"/context", "").Get("messages")))
	context := n.ok("GET", path+"?state=true&edits=true", "")
	for _, name := range []string{"metadata", "token_budget", "policy", "created_at", "last_message_at", "edits", "summary"} {
		p.Fields[name] = digest(context.Get(name))
	}
	return p
}
