package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// composeVariable has the path of Docker Compose. `make test-image` sets it.
const composeVariable = "FASTPACA_TEST_COMPOSE"

// ulimit, for files and processes, is within the hard limits of a usual machine, which a container cannot exceed.
const ulimit = "4096"

// engineFiles configure a Podman that needs no systemd, and keeps its state in $ENGINE.
var engineFiles = map[string]string{
	"containers.conf": `
[containers]
default_ulimits = ["nofile=` + ulimit + `", "nproc=` + ulimit + `"]
log_driver = "k8s-file"
pids_limit = 0
[engine]
runtime = "runc" # crun rejects hybrid cgroups
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
[network]
network_backend = "netavark"
network_config_dir = "$ENGINE/networks"
`,
	"storage.conf": `
[storage]
driver = "vfs"
graphroot = "$ENGINE/storage"
runroot = "/run/containers/storage"
`,
	"config.json": "{}",
	"docker": `#!/bin/sh
[ "$1" = compose ] || exec podman "$@"
shift
exec "$` + composeVariable + `" "$@"
`,
}

// startEngine makes `docker` run a Podman of the test's own. Call it after inNamespaces. The
// machine's engine is never used, because the manual's commands delete containers and volumes.
func startEngine(t *testing.T) {
	t.Helper()
	_, err := exec.LookPath("podman")
	require.NoError(t, err, "run make test-image-deps")
	dir := t.TempDir()
	for name, text := range engineFiles {
		text = strings.ReplaceAll(text, "$ENGINE", dir)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		// Such variables can name another engine.
		if strings.HasPrefix(name, "DOCKER_") || strings.HasPrefix(name, "CONTAINER_") {
			require.NoError(t, os.Unsetenv(name))
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH")+":/usr/sbin")
	t.Setenv("CONTAINERS_CONF", dir+"/containers.conf")
	t.Setenv("CONTAINERS_STORAGE_CONF", dir+"/storage.conf")
	t.Setenv("DOCKER_CONFIG", dir)
	t.Setenv("DOCKER_HOST", "unix:///run/engine.sock")
	shell(t, "ip link set lo up; podman info")
	t.Cleanup(func() { shell(t, "podman rm --all --force --time 0") })

	inBackground(t, `exec podman system service --time 0 "$DOCKER_HOST"`)
	// Podman leaves health checks to the timers of systemd.
	inBackground(t, `while sleep 1; do podman ps --quiet --filter health=starting | xargs -rn1 podman healthcheck run; done`)
}

// inBackground runs a script until the test ends.
func inBackground(t *testing.T, script string) {
	t.Helper()
	cmd := exec.Command("sh", "-c", script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		require.NoError(t, syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL))
		_ = cmd.Wait() // it was killed
	})
}

// importBaseImage makes the image of the build stage from this machine's programs, because the
// test's network reaches no registry. It returns the flags of a build, which mount Go and its caches.
func importBaseImage(t *testing.T) (flags string) {
	t.Helper()
	build, _ := dockerStages(t)
	name := strings.Fields(build[0].args)[1]
	shell(t, `cd %s
		mkdir tmp
		programs="/bin/sh /usr/bin/install"
		cp -L --parents $programs $(ldd $programs | grep -o '/[^ ]*\.so[^ ]*' | sort -u) /etc/ssl/certs/ca-certificates.crt .
		tar c . | podman import -c ENV=PATH=/GOROOT/bin:/usr/bin -c ENV=GOCACHE=/GOCACHE -c ENV=GOMODCACHE=/GOMODCACHE -c ENV=GOPROXY=off - %s`,
		t.TempDir(), name)
	flags = "--format docker --pull-never --network none --layers=false"
	for _, variable := range []string{"GOROOT", "GOCACHE", "GOMODCACHE"} {
		flags += fmt.Sprintf(" -v '%s:/%s'", goEnv(t, variable), variable)
	}
	return flags
}
