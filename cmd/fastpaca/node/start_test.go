package node

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/internal/ops"

	"github.com/stretchr/testify/require"
)

func TestGreeting(t *testing.T) {
	own := []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("10.0.0.1")}
	f := func(want, listen string, nodes int, args ...string) {
		t.Helper()
		cfg, _, err := loadWith(args, nil)
		require.NoError(t, err)
		got := greeting(&cfg, listen, nodes, own)
		require.Equal(t, want, got)
	}
	f("Fastpaca serves http://127.0.0.1:4000 as a single-node cluster. Its data is in priv/raft.", "127.0.0.1:4000", 1)
	f("Fastpaca serves http://localhost:4000 as a single-node cluster. Its data is in priv/raft.", "[::]:4000", 1)
	f("Fastpaca serves http://localhost:4000 as a single-node cluster. Its data is in priv/raft.", "0.0.0.0:4000", 1)
	f("Fastpaca serves http://[::1]:4000 as a single-node cluster. Its data is in priv/raft.", "[::1]:4000", 1)

	// One that was perhaps meant to have company is told why it has none.
	const unset = " as a single-node cluster, because FASTPACA_CLUSTER_SEED is not set. Its data is in priv/raft."
	f("Fastpaca n3 serves http://127.0.0.1:4000"+unset, "127.0.0.1:4000", 1, "--node-name", "n3")
	f("Fastpaca serves http://127.0.0.1:4003"+unset, "127.0.0.1:4003", 1)
	const stays = "Fastpaca serves http://127.0.0.1:4003 as a single-node cluster, to which its data directory priv/raft belongs. " +
		"To join the nodes of FASTPACA_CLUSTER_SEED, start it with a new data directory."
	f(stays, "127.0.0.1:4003", 1, "--cluster-seed", "127.0.0.1:4001,127.0.0.1:4002,127.0.0.1:4003")
	f(stays, "127.0.0.1:4003", 1, "--cluster-seed", "10.0.0.2:4003")
	for _, itself := range []string{"127.0.0.1:4003", "localhost:4003", "10.0.0.1:4003", "fastpaca.internal:4003"} {
		f("Fastpaca serves http://127.0.0.1:4003 as a single-node cluster. Its data is in priv/raft.", "127.0.0.1:4003", 1, "--cluster-seed", itself)
	}

	const looks = "Fastpaca n1 listens on http://127.0.0.1:4001 and looks for the other nodes of FASTPACA_CLUSTER_SEED. It joins their cluster, or forms one"
	f(looks+".", "127.0.0.1:4001", 0, "--node-name", "n1", "--cluster-seed", "127.0.0.1:4001", "--cluster-size", "1")
	f(looks+" when 3 nodes run.", "127.0.0.1:4001", 0, "--node-name", "n1", "--cluster-seed", "127.0.0.1:4001,127.0.0.1:4002,127.0.0.1:4003")
	f(looks+" when 4 nodes run.", "127.0.0.1:4001", 0, "--node-name", "n1", "--cluster-seed", "a:1,b:1,c:1,d:1,e:1,f:1")
	f("Fastpaca listens on http://127.0.0.1:4001 and waits for the nodes that it began to form a cluster with.", "127.0.0.1:4001", 0)
	f("Fastpaca listens on http://127.0.0.1:4001, in a cluster of 3 nodes. It serves when most of them run.", "127.0.0.1:4001", 3)
}

func TestALogLevelThatWasChosenHoldsAtATerminal(t *testing.T) {
	f := func(want ops.Level, env map[string]string) {
		t.Helper()
		cfg, _, err := loadWith(nil, env)
		require.NoError(t, err)
		require.Equal(t, want, terminalLevel(&cfg))
	}
	f(ops.LevelWarn, nil)
	f(ops.LevelInfo, map[string]string{"FASTPACA_LOG_LEVEL": "info"})
	f(ops.LevelError, map[string]string{"FASTPACA_LOG_LEVEL": "error"})
}

// Nodes that found a cluster refuse one another's first connections, which is no fault to show a
// person.
func TestFoundingShowsNoWarnings(t *testing.T) {
	f := func(newLogger func(io.Writer, ops.Level) *ops.Logger, want int) {
		t.Helper()
		out := &lockedBuffer{}
		log := newLogger(out, ops.LevelWarn)
		events := nodeEvents(log)
		events("peer_refused", "reason", "early", "name", "n2")
		events("peer_refused", "reason", "secret", "name", "n2")
		log.Close()
		require.Equal(t, want, strings.Count(out.String(), "\n"), "%s", out)
		require.Contains(t, out.String(), "secret")
	}
	f(ops.NewTerminalLogger, 1)
	f(ops.NewLogger, 2)
}

// runOnce runs a node on dir until it is ready or refuses to start.
func runOnce(t *testing.T, dir string, env map[string]string, log *ops.Logger, until func() bool) error {
	t.Helper()
	cfg, _, err := loadWith([]string{"--raft-data-dir", dir}, env)
	require.NoError(t, err)
	if env["FASTPACA_LISTEN"] == "" {
		cfg.listen = "127.0.0.1:0"
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- serve(ctx, &cfg, log) }()
	for deadline := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		select {
		case err := <-done:
			return err
		default:
		}
		if until() {
			cancel()
			return <-done
		}
		require.True(t, time.Now().Before(deadline), "the node did not start")
	}
}

// runServing runs a node with these settings, calls use with its URL, and stops the node. use may
// tell it to stop by leave, and look on.
func runServing(t *testing.T, env map[string]string, use func(url string, leave func())) {
	t.Helper()
	runServingWith(t, env, func(*settings) {}, use)
}

// runServingWith is runServing with settings that have no variable.
func runServingWith(
	t *testing.T, env map[string]string, edit func(*settings), use func(url string, leave func()),
) {
	t.Helper()
	cfg, _, err := loadWith([]string{"--raft-data-dir", t.TempDir(), "--listen", "127.0.0.1:0"}, env)
	require.NoError(t, err)
	edit(&cfg)
	out := &lockedBuffer{}
	log := ops.NewLogger(out, ops.LevelInfo)
	defer log.Close()
	ctx, leave := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- serve(ctx, &cfg, log) }()
	defer func() {
		leave()
		require.NoError(t, <-done)
	}()
	address := regexp.MustCompile(`"address":"([^"]+)"`)
	require.Eventually(t, func() bool { return address.MatchString(out.String()) }, patience, 10*time.Millisecond)
	url := "http://" + address.FindStringSubmatch(out.String())[1]
	require.Eventually(t, func() bool { return statusOf(t, "GET", url+"/health/ready") == 200 }, patience, 10*time.Millisecond)
	use(url, leave)
}

// statusOf sends a request on a connection of its own. 0: nobody answered.
func statusOf(t *testing.T, method, url string) int {
	t.Helper()
	req, err := http.NewRequest(method, url, nil)
	require.NoError(t, err)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}

func TestIdleTime(t *testing.T) {
	runServing(t, map[string]string{"FASTPACA_IDLE_TIMEOUT_MS": "100"}, func(url string, _ func()) {
		c, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
		require.NoError(t, err)
		defer c.Close()
		require.NoError(t, c.SetDeadline(time.Now().Add(time.Minute)))
		_, err = io.WriteString(c, "GET /health/live HTTP/1.1\r\nHost: x\r\n\r\n")
		require.NoError(t, err)
		answer, err := io.ReadAll(c)
		require.NoError(t, err, "the node did not close an idle connection")
		require.Contains(t, string(answer), " 200 OK")
	})
}

// TestShutdownDelay: load balancers ask about readiness now and then, and go on sending requests
// until they have seen the answer.
func TestShutdownDelay(t *testing.T) {
	runServing(t, map[string]string{"FASTPACA_SHUTDOWN_DELAY_MS": "2000"}, func(url string, leave func()) {
		leave()
		require.Eventually(t, func() bool { return statusOf(t, "GET", url+"/health/ready") != 200 }, patience, time.Millisecond)
		require.Equal(t, 503, statusOf(t, "GET", url+"/health/ready"))
		require.Equal(t, 201, statusOf(t, "PUT", url+"/v1/contexts/c"))
		require.Equal(t, 200, statusOf(t, "GET", url+"/v1/contexts/c/tail"))
	})
}

// A person sees one sentence when a node starts and one when it stops; a program sees JSON lines
// only.
func TestStartAtATerminal(t *testing.T) {
	dir, screen := t.TempDir(), &lockedBuffer{}
	// Both starts have one port, since a node would report another as a new address.
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, ln.Close())
	env := map[string]string{"FASTPACA_LISTEN": ln.Addr().String()}
	log := ops.NewTerminalLogger(screen, ops.LevelWarn)
	require.NoError(t, runOnce(t, dir, env, log, func() bool { return strings.Contains(screen.String(), "\n") }))
	log.Close()
	lines := strings.Split(strings.TrimSpace(screen.String()), "\n")
	require.Len(t, lines, 2, "%s", screen)
	require.Regexp(t, `^Fastpaca serves http://127\.0\.0\.1:\d+ as a single-node cluster`, lines[0])
	require.Regexp(t, ` Open http://127\.0\.0\.1:\d+ for the console\.$`, lines[0])
	require.Contains(t, lines[1], "Stopping.")

	pipe := &lockedBuffer{}
	log = ops.NewLogger(pipe, ops.LevelInfo)
	require.NoError(t, runOnce(t, dir, env, log, func() bool { return strings.Contains(pipe.String(), `"listening"`) }))
	log.Close()
	var types []string
	for _, line := range strings.Split(strings.TrimSpace(pipe.String()), "\n") {
		require.Regexp(t, `^\{"time":"[^"]+","level":"info","type":"[a-z]+",.*\}$`, line)
		types = append(types, strings.Split(line, `"`)[11])
	}
	require.Equal(t, []string{"recovering", "recovered", "listening", "stopping", "stopped"}, types)
	require.Contains(t, pipe.String(), "the console is at http://127.0.0.1:")
}

// fakeMembership is a node that finds its cluster when somebody looks for the second time.
type fakeMembership struct{ looks atomic.Int32 }

func (f *fakeMembership) Map() *place.Map {
	if f.looks.Load() < 2 {
		return nil
	}
	return &place.Map{Nodes: []place.Node{{State: place.Active}, {State: place.Draining}, {State: place.Active}}}
}

func (f *fakeMembership) Ready() (bool, string) { return f.looks.Add(1) >= 2, "raft_sync" }

func TestAPersonSeesWhenTheClusterIsThere(t *testing.T) {
	cfg, _, err := loadWith([]string{"--cluster-seed", "a:1,b:1,c:1"}, nil)
	require.NoError(t, err)
	screen := &lockedBuffer{}
	log := ops.NewTerminalLogger(screen, ops.LevelWarn)
	stop := greet(t.Context(), &cfg, &net.TCPAddr{Port: 4000}, &fakeMembership{}, log)
	require.Eventually(t, func() bool { return strings.Contains(screen.String(), "\nReady, in a cluster of 3 nodes.\n") }, patience, time.Millisecond)
	stop()
	// It must end although no other node came.
	greet(t.Context(), &cfg, &net.TCPAddr{Port: 4000}, &fakeMembership{}, log)()
	log.Close()
}

// A node whose only seed is itself founds a cluster of one where the size says so, and tells why it
// is alone.
func TestASeedThatIsTheNodeItself(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := ln.Addr().String()
	require.NoError(t, ln.Close())
	env := map[string]string{"FASTPACA_LISTEN": addr, "FASTPACA_CLUSTER_SEED": addr, "FASTPACA_CLUSTER_SIZE": "1"}

	pipe := &lockedBuffer{}
	log := ops.NewLogger(pipe, ops.LevelInfo)
	require.NoError(t, runOnce(t, t.TempDir(), env, log, func() bool { return strings.Contains(pipe.String(), `"cluster_founded"`) }))
	log.Close()
	require.Contains(t, pipe.String(), `"type":"cluster_of_one"`)
}

// A seed list of white space is a mistake that would make a new node found a cluster of its own. A
// node that has its cluster already goes on.
func TestBlankSeedsFoundNoCluster(t *testing.T) {
	dir, log := t.TempDir(), &lockedBuffer{}
	say := ops.NewLogger(log, ops.LevelInfo)
	defer say.Close()
	listening := func() bool { return strings.Contains(log.String(), `"listening"`) }
	blank := map[string]string{"FASTPACA_CLUSTER_SEED": "  "}
	require.ErrorContains(t, runOnce(t, dir, blank, say, listening), "FASTPACA_CLUSTER_SEED")
	require.False(t, listening())
	require.NoError(t, runOnce(t, dir, nil, say, listening))
	require.NoError(t, runOnce(t, dir, blank, say, listening))
}
