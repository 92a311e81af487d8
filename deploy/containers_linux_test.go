package deploy

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

const (
	rootUser  = "0:0"
	imageUser = "65532:65532"
)

// container stands for `docker run -p 4000:4000 -v DATA:/data` on a host of its own.
type container struct {
	t         *testing.T
	img       *image
	name      string // of the node and of its network namespace
	published string // the host's address and port
	data, log string
	server    *exec.Cmd
}

// newContainer prepares host number i. The container's first address is private, and no other
// container reaches it. A second link leads to the test's own namespace, which has the addresses of
// all hosts and routes nothing between containers.
func newContainer(t *testing.T, img *image, i int, private string) *container {
	t.Helper()
	c := &container{
		t: t, img: img, name: fmt.Sprint("fastpaca-", i), published: fmt.Sprintf("10.0.0.%d:4000", i),
		data: t.TempDir(), log: filepath.Join(t.TempDir(), "log"),
	}
	shell(t, `
		ip link set lo up
		ip address add 10.0.0.%[2]d/32 dev lo
		ip netns add %[1]s
		ip -n %[1]s link set lo up
		ip -n %[1]s address add %[3]s/32 dev lo
		ip link add host%[2]d type veth peer name eth0 netns %[1]s
		ip address add 192.168.%[2]d.1/24 dev host%[2]d
		ip link set host%[2]d up
		ip -n %[1]s address add 192.168.%[2]d.2/24 dev eth0
		ip -n %[1]s link set eth0 up
		ip -n %[1]s route add default via 192.168.%[2]d.1
		echo 10.0.0.%[2]d fastpaca.internal >>%[4]s/etc/hosts`, c.name, i, private, img.root)
	forwardPort(t, c.published, fmt.Sprintf("192.168.%d.2", i))
	t.Cleanup(func() {
		c.kill()
		if t.Failed() {
			log, _ := os.ReadFile(c.log) // there is none before the first start
			t.Logf("the log of %s:\n%s", c.name, log)
		}
	})
	return c
}

// forwardPort publishes a container's port as docker-proxy does. Like a host with a firewall, it
// does not let the container reach itself.
func forwardPort(t *testing.T, published, inner string) {
	t.Helper()
	ln, err := net.Listen("tcp", published)
	require.NoError(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	relay := func(in net.Conn) {
		defer in.Close()
		if in.RemoteAddr().(*net.TCPAddr).IP.String() == inner {
			return
		}
		out, err := net.Dial("tcp", inner+":4000")
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(out, in)
			_ = out.Close()
		}()
		_, _ = io.Copy(in, out)
	}
	go func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			go relay(in)
		}
	}()
}

func (c *container) start(user string) {
	c.t.Helper()
	env := []string{"FASTPACA_CLUSTER_SEED=fastpaca.internal:4000", "FASTPACA_NODE_NAME=" + c.name}
	log, err := os.Create(c.log)
	require.NoError(c.t, err)
	defer log.Close()
	c.server = c.img.command(c.name, c.data, user, env, slices.Concat(c.img.entrypoint, c.img.cmd)...)
	c.server.Stderr = log
	require.NoError(c.t, c.server.Start())
}

func (c *container) kill() {
	if c.server != nil {
		_ = c.server.Process.Kill()
		_ = c.server.Wait()
	}
}

// exec stands for `docker exec`.
func (c *container) exec(args ...string) (string, error) {
	out, err := c.img.command(c.name, c.data, rootUser, nil, args...).CombinedOutput()
	return string(out), err
}

// await repeats a command until it succeeds and prints all of want.
func (c *container) await(args []string, want ...string) {
	c.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(300 * time.Millisecond) {
		out, err := c.exec(args...)
		if err == nil && !slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(out, s) }) {
			return
		}
		require.True(c.t, time.Now().Before(deadline), "%s: %v: %v, want %q in\n%s", c.name, args, err, want, out)
	}
}

// awaitCluster waits until every node is healthy, and knows all nodes by their hosts' addresses.
func awaitCluster(nodes []*container) {
	var addresses []string
	for _, c := range nodes {
		addresses = append(addresses, c.published)
	}
	for _, c := range nodes {
		c.await([]string{"/fastpaca", "status"}, addresses...)
		c.await(c.img.health)
	}
}

func owner(t *testing.T, path string) string {
	t.Helper()
	info, err := os.Stat(path)
	require.NoError(t, err)
	stat := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%d:%d", stat.Uid, stat.Gid)
}

// TestContainersFormACluster runs the manual's `docker run` line on three hosts, with directories
// that belong to root and no variables but the seed and the name.
func TestContainersFormACluster(t *testing.T) {
	suite.Need(t, suite.Packages)
	if !inNamespaces(t) {
		return
	}
	img := newImage(t)
	// Docker gives the first container of every host the same address.
	nodes := []*container{newContainer(t, img, 1, "172.17.0.2"), newContainer(t, img, 2, "172.17.0.2"), newContainer(t, img, 3, "172.17.0.3")}
	for _, c := range nodes {
		require.Equal(t, rootUser, owner(t, c.data))
		c.start(rootUser)
	}
	awaitCluster(nodes)
	nodes[0].await([]string{"/fastpaca", "append", "--create", "support", question})
	for _, c := range nodes {
		process := fmt.Sprint("/proc/", c.server.Process.Pid)
		status := read(t, process+"/status")
		require.Contains(t, status, "Uid:\t65532\t65532\t65532\t65532\n")
		require.Contains(t, status, "Gid:\t65532\t65532\t65532\t65532\n")
		require.Contains(t, status, "CapPrm:\t0000000000000000\n")
		require.Equal(t, imageUser, owner(t, process+"/io"), "the metrics read it")
		require.NotContains(t, read(t, c.log), "unknown_variable")
	}

	// Other commands do not run as root either, and have a temporary directory.
	nodes[1].await([]string{"/fastpaca", "export", "-o", "/tmp/export.jsonl"})
	require.Equal(t, imageUser, owner(t, img.root+"/tmp/export.jsonl"))
	piped := img.command(nodes[1].name, nodes[1].data, rootUser, nil, "/fastpaca", "import", "--dry-run", "/dev/stdin")
	piped.Stdin = strings.NewReader(read(t, img.root+"/tmp/export.jsonl"))
	out, err := piped.CombinedOutput()
	require.NoError(t, err, "%s", out)

	// After a crash of all hosts, each node remembers its address. One has files that root has
	// copied, and one starts with --user.
	for _, c := range nodes {
		c.kill()
	}
	shell(t, "chown -R %s %s; ln -s /fastpaca %[2]s/link", rootUser, nodes[0].data)
	nodes[0].start(rootUser)
	nodes[1].start(rootUser)
	nodes[2].start(imageUser)
	awaitCluster(nodes)
	for _, c := range nodes {
		c.await([]string{"/fastpaca", "show", "support"}, question)
		require.NotContains(t, read(t, c.log), "address_learned")
	}
	require.Equal(t, rootUser, owner(t, img.root+"/fastpaca"), "a link in the data directory was followed")

	// A backup restores to a directory that Docker has created for root.
	nodes[0].await([]string{"/fastpaca", "backup", "/tmp/backup"})
	restored := t.TempDir()
	output(t, img.command(nodes[0].name, restored, rootUser, nil, "/fastpaca", "restore", "/tmp/backup", "--raft-data-dir", "/data"))
	require.Equal(t, imageUser, owner(t, restored+"/restore.json"))

	// A node that joins later learns its address too.
	fourth := newContainer(t, img, 4, "172.17.0.2")
	fourth.start(rootUser)
	nodes[0].await([]string{"/fastpaca", "status"}, fourth.published)
}
