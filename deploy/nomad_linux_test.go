package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/fastpaca/context-store/client"
)

const (
	// nomadVariable has the path of Nomad.
	nomadVariable = "FASTPACA_TEST_NOMAD"
	// nomadRoot is on the tmpfs that inNamespaces mounts, so any user can reach it.
	nomadRoot = "/run/nomad"
	// nomadUser runs the agents. As root, they would change the cgroups of the machine.
	nomadUser = 65534
	// nomadKey has characters that an environment file must quote.
	nomadKey  = `key-with-#&"'\-0123456789abcdef0123456789`
	nomadWait = 4 * time.Minute
)

// agentConfig keeps an agent from looking for updates, a cloud, Consul, Vault or a container
// engine. Its arguments are the agent's number, and nomadRoot. The first agent is also the server.
const agentConfig = `
name                 = "host-%[1]d"
data_dir             = "%[2]s/agent-%[1]d"
bind_addr            = "127.0.0.%[1]d"
disable_update_check = true
advertise {
  http = "127.0.0.%[1]d"
  rpc  = "127.0.0.%[1]d"
  serf = "127.0.0.%[1]d"
}
consul {
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}
client {
  servers           = ["127.0.0.1"]
  network_interface = "lo"
  min_dynamic_port  = 2%[1]d000
  max_dynamic_port  = 2%[1]d999
  cpu_total_compute = 4000
  options = {
    "fingerprint.allowlist" = "arch,cpu,host,memory,network,nomad,signal,storage"
    "fingerprint.denylist"  = "env_aws,env_azure,env_digitalocean,env_gce,consul,vault"
    "driver.allowlist"      = "raw_exec"
  }
}
`

// TestNomad follows the manual with three Nomad clients: it forms a cluster, updates it during
// writes, and stops and starts it.
func TestNomad(t *testing.T) {
	if os.Getenv(nomadVariable) == "" {
		t.Skip("needs Nomad, and takes minutes: make test-nomad")
	}
	if !inNamespaces(t) {
		return
	}
	shell(t, "ip link set lo up; mkdir %s", nomadRoot)
	shell(t, `cd %s; cp "$FASTPACA_BIN" old; cp old new; cp "$%s" nomad; chown -R %d .`, nomadRoot, nomadVariable, nomadUser)
	for agent := 1; agent <= 3; agent++ {
		startNomadAgent(t, agent)
	}
	waitFor(t, "three clients", func() bool {
		out, _ := nomadCommand(t, "node", "status").Output() // it fails until the server listens
		return strings.Count(string(out), " ready") == 3
	})
	nomad(t, "var", "put", "nomad/jobs/fastpaca", "FASTPACA_API_KEY="+nomadKey, "FASTPACA_CLUSTER_SECRET="+strings.Repeat("s", 32))

	nomad(t, runJob("old")...)
	cluster := sameCluster(t)
	written := 0
	write := func() {
		t.Helper()
		written++
		message := fmt.Sprintf(`{"message":{"role":"user","content":"message %d."}}`, written)
		request := client.Request{Method: "POST", Path: "/v1/contexts/chat/messages?create=true", Body: json.RawMessage(message)}
		require.NoError(t, clientOf(nomadAddresses(t)...).Do(t.Context(), request, nil))
	}
	hasAllWrites := func() {
		t.Helper()
		require.Equal(t, cluster, sameCluster(t))
		for _, address := range nomadAddresses(t) {
			var history []byte
			require.NoError(t, clientOf(address).Do(t.Context(), client.Request{Path: "/v1/contexts/chat/messages?limit=1000"}, &history))
			require.Len(t, regexp.MustCompile(`message \d+\.`).FindAll(history, -1), written)
		}
	}
	write()
	hasAllWrites()

	before := nomadAddresses(t)
	updated := make(chan error, 1)
	go func() { updated <- nomadCommand(t, runJob("new")...).Run() }()
	for len(updated) == 0 {
		write()
		time.Sleep(time.Second / 2)
	}
	require.NoError(t, <-updated)
	require.Contains(t, nomad(t, "job", "deployments", "-latest", "-t", "{{.JobVersion}} {{.Status}}", "fastpaca"), "1 successful")
	t.Logf("%d writes; the addresses changed from %s to %s", written, before, nomadAddresses(t))
	hasAllWrites()

	nomad(t, "job", "stop", "-detach", "fastpaca")
	waitFor(t, "the nodes to stop", func() bool {
		return !strings.Contains(nomad(t, "job", "allocs", "-t", "{{range .}}{{.ClientStatus}} {{end}}", "fastpaca"), "running")
	})
	nomad(t, runJob("new")...)
	write()
	hasAllWrites()
}

// startNomadAgent runs an agent with the manual's settings. It is the first process of a PID
// namespace, so its tasks end with it.
func startNomadAgent(t *testing.T, agent int) {
	t.Helper()
	data := fmt.Sprintf("%s/data-%d", nomadRoot, agent)
	config := fmt.Sprintf(agentConfig, agent, nomadRoot)
	if agent == 1 {
		config += "server {\n enabled = true\n bootstrap_expect = 1\n}\n"
	}
	manual := fromManual(t, "deployment.md", "client \\{[^`]*", "/var/lib/fastpaca", data, "client {", "client {\n enabled = true")
	base := fmt.Sprintf("%s/agent-%d", nomadRoot, agent)
	require.NoError(t, os.WriteFile(base+".hcl", []byte(config), 0o644))
	require.NoError(t, os.WriteFile(base+"-manual.hcl", []byte(manual), 0o644))
	log, err := os.Create(base + ".log")
	require.NoError(t, err)
	defer log.Close()

	user := strconv.Itoa(nomadUser)
	cmd := exec.Command("sh", "-ec", `mount -t proc proc /proc; exec "$@"`, "sh",
		"setpriv", "--reuid", user, "--regid", user, "--clear-groups", "--pdeathsig", "KILL",
		nomadRoot+"/nomad", "agent", "-config", base+".hcl", "-config", base+"-manual.hcl")
	cmd.Dir = nomadRoot
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + nomadRoot}
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID, Unshareflags: unix.CLONE_NEWNS}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it reports the signal
		if !t.Failed() {
			return
		}
		tasks, _ := filepath.Glob(base + "/alloc/*/alloc/logs/server.stderr.*")
		for _, name := range append(tasks, log.Name()) {
			t.Logf("%s:\n%s", name, read(t, name))
		}
	})
}

// runJob returns the arguments that deploy a binary, and wait until all nodes are healthy.
func runJob(binary string) []string {
	return []string{"job", "run", "-var", "user=", "-var", "binary=" + nomadRoot + "/" + binary, "nomad/fastpaca.nomad.hcl"}
}

func nomadCommand(t *testing.T, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), nomadWait)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, nomadRoot+"/nomad", args...)
	cmd.Env = []string{"NOMAD_ADDR=http://127.0.0.1:4646", "HOME=" + nomadRoot}
	return cmd
}

func nomad(t *testing.T, args ...string) string {
	t.Helper()
	out, err := nomadCommand(t, args...).CombinedOutput()
	require.NoError(t, err, "nomad %s\n%s", args, out)
	return string(out)
}

func waitFor(t *testing.T, what string, done func() bool) {
	t.Helper()
	for began := time.Now(); !done(); time.Sleep(time.Second) {
		require.Less(t, time.Since(began), nomadWait, "waiting for %s", what)
	}
}

// nomadAddresses returns the nodes that Nomad's service catalog lists.
func nomadAddresses(t *testing.T) []string {
	t.Helper()
	return strings.Fields(nomad(t, "service", "info", "-t", "{{range .}}http://{{.Address}}:{{.Port}} {{end}}", "fastpaca"))
}

func clientOf(addresses ...string) *client.Client {
	return &client.Client{Addr: strings.Join(addresses, ","), Key: nomadKey}
}

// sameCluster returns the id of the cluster that all three nodes are ready members of.
func sameCluster(t *testing.T) (id string) {
	t.Helper()
	addresses := nomadAddresses(t)
	require.Len(t, addresses, 3)
	for _, address := range addresses {
		var status client.Cluster
		require.NoError(t, clientOf(address).Do(t.Context(), client.Request{Path: "/v1/cluster"}, &status))
		require.True(t, status.Ready, status.Reason)
		require.Len(t, status.Nodes, 3)
		require.True(t, id == "" || id == status.ClusterID, "%s belongs to another cluster", address)
		id = status.ClusterID
	}
	return id
}
