package httpd

import (
	"compress/gzip"
	"context"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProfilesNeedAnAdminKeyWithoutPrefix(t *testing.T) {
	g := newRig(t, new(clerk).withTokens, withKeys(t, "r read", "w write", "a admin", "app-a admin app-"))
	token := g.token(`{"contexts":["c"],"scopes":["read"]}`)
	for _, op := range profileOperations() {
		g.with("wrong").refused(401, "unauthorized", "GET", string(op.route), "")
		for _, credential := range []string{"r", "w", "app-a", token} {
			g.with(credential).refused(403, "forbidden", "GET", string(op.route), "")
		}
	}
	admin := g.with("a")
	admin.refused(404, "not_found", "GET", "/debug/pprof/cmdline", "")
	admin.refused(400, "invalid_query", "GET", "/debug/pprof/trace?seconds=61", "")
	require.Contains(t, admin.do("GET", "/debug/pprof/", "").body, "threadcreate")
	require.Contains(t, admin.do("GET", "/debug/pprof/goroutine?debug=1", "").body, "serveProfile")
	require.Regexp(t, `^go 1\.\d+ trace`, admin.do("GET", "/debug/pprof/trace?seconds=1", "").body[:16])

	heap, err := gzip.NewReader(strings.NewReader(admin.do("GET", "/debug/pprof/heap", "").body))
	require.NoError(t, err)
	text, err := io.ReadAll(heap)
	require.NoError(t, err)
	require.Contains(t, string(text), "inuse_space")
}

func TestProfileIndexLinksOnlyToWhatIsServed(t *testing.T) {
	g := newRig(t)
	var linked, served []string
	for _, link := range regexp.MustCompile(`href='(\w+)`).FindAllStringSubmatch(g.do("GET", profilesPath, "").body, -1) {
		linked = append(linked, profilesPath+link[1])
	}
	for _, op := range profileOperations() {
		served = append(served, string(op.route))
	}
	require.ElementsMatch(t, served, append(linked, profilesPath))
}

func TestProfileEndsEarly(t *testing.T) {
	g := newRig(t)
	isProfiling := func() bool {
		return strings.Contains(g.do("GET", "/debug/pprof/goroutine?debug=1", "").body, "net/http/pprof.Profile")
	}
	begin := func() io.Closer {
		conn := g.dial()
		_, err := io.WriteString(conn, g.request("GET", "/debug/pprof/profile?seconds=60", ""))
		require.NoError(t, err)
		require.Eventually(t, isProfiling, 30*time.Second, 10*time.Millisecond)
		return conn
	}
	require.NoError(t, begin().Close())
	require.Eventually(t, func() bool { return !isProfiling() }, 30*time.Second, 50*time.Millisecond, "its client has left")

	defer begin().Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	require.NoError(t, g.s.Shutdown(ctx), "a profile must not delay a restart")
}
