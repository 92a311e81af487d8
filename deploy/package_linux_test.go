package deploy

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// systemctl stands in for systemd's, which finds no systemd to talk to in the machine of a test. It
// writes down its arguments, and says that the service is active while there is a file /run/active.
// With --root systemctl changes files only: the real one does it.
const systemctl = `#!/bin/sh
case "$*" in
--root=*) exec systemctl.real "$@" ;;
*is-active*) test -e /run/active ;;
*is-enabled*) echo enabled ;;
*) echo "$*" >>/run/systemctl.log ;;
esac
`

// host is a machine without the package, and with the stand-in for systemctl.
type host struct{ *machine }

func newHost(t *testing.T) host {
	t.Helper()
	h := host{newMachine(t)}
	h.run("dpkg --purge fastpaca; rm -rf /var/lib/fastpaca /etc/fastpaca; ! getent passwd fastpaca || userdel fastpaca")
	// policy-rc.d forbids services in a container's image.
	h.run("mkdir -p /run/systemd/system; rm -f /usr/sbin/policy-rc.d")
	h.run("mv /usr/bin/systemctl /usr/bin/systemctl.real")
	h.write("/usr/bin/systemctl", systemctl, 0o755)
	return h
}

// needRoot skips a test that needs root and dpkg where there is neither, but not in CI.
func needRoot(t *testing.T) {
	t.Helper()
	suite.Need(t, suite.Packages)
	_, err := exec.LookPath("dpkg")
	if os.Getenv("CI") != "true" && (err != nil || os.Getuid() != 0) {
		t.Skip("needs root and dpkg")
	}
	require.NoError(t, err)
}

// change runs a shell command that changes the package, and returns what it printed, and the
// actions on the service that it asked systemd for.
func (h host) change(command string) (printed string, actions []string) {
	h.t.Helper()
	h.write("/run/systemctl.log", "", 0o644)
	printed = h.run(command)
	for line := range strings.SplitSeq(h.read("/run/systemctl.log"), "\n") {
		for word := range strings.FieldsSeq(line) {
			switch word {
			case "start", "stop", "restart", "try-restart", "preset", "disable":
				actions = append(actions, word)
			}
		}
	}
	return printed, actions
}

// service returns the program, the user and the environment by which systemd would run the
// installed unit.
func (h host) service() (args []string, user string, env []string) {
	h.t.Helper()
	var file []string
	for line := range strings.SplitSeq(h.read("/usr/lib/systemd/system/fastpaca.service"), "\n") {
		key, value, _ := strings.Cut(line, "=")
		switch key {
		case "ExecStart":
			args = strings.Fields(value)
		case "User":
			user = value
		case "Environment":
			env = append(env, value)
		case "EnvironmentFile":
			for line := range strings.SplitSeq(h.read(value), "\n") {
				if line != "" && line[0] != '#' {
					file = append(file, line)
				}
			}
		}
	}
	return args, user, append(env, file...) // the file's values win
}

// start runs the service's command as the service's user, where the configuration has it listen.
func (h host) start(addr netip.AddrPort) *proc.Child {
	h.t.Helper()
	args, user, env := h.service()
	require.Contains(h.t, env, "FASTPACA_LISTEN="+addr.String())
	// setpriv and not chroot changes the user: the server then ends with the test even if that is
	// killed.
	command := []string{"chroot", h.root, "setpriv", "--reuid", user, "--regid", user, "--clear-groups", "--no-new-privs",
		"--bounding-set=-all", "--pdeathsig", "KILL", "env", "-i"}
	return startServer(h.t, proc.Spec{Addr: addr, Args: append(append(command, env...), args...)})
}

// TestDebianPackage installs, runs, upgrades, removes and purges the package, with the machine's
// own dpkg.
func TestDebianPackage(t *testing.T) {
	needRoot(t)
	dist := t.TempDir()
	var packages [2]string
	for i, version := range []string{"v1.2.0-rc1", "v1.2.0"} {
		out, err := exec.Command("./dist.sh", dist, version, "linux/"+runtime.GOARCH).CombinedOutput()
		require.NoError(t, err, "%s", out)
		found, err := filepath.Glob(dist + "/*.deb")
		require.NoError(t, err)
		require.Len(t, found, 1)
		packages[i] = read(t, found[0])
		requireManual(t, dist)
		require.NoError(t, os.RemoveAll(dist))
	}

	h := newHost(t)
	h.write("/old.deb", packages[0], 0o644)
	h.write("/new.deb", packages[1], 0o644)

	_, actions := h.change("dpkg -i /old.deb")
	require.Equal(t, []string{"start"}, actions)
	require.Equal(t, "fastpaca v1.2.0-rc1", h.run("fastpaca version"))
	require.Equal(t, "fastpaca fastpaca 750", h.run("stat -c '%U %G %a' /var/lib/fastpaca"))
	require.Equal(t, "root root 640", h.run("stat -c '%U %G %a' /etc/fastpaca/fastpaca.env"))
	require.True(t, h.exists("/etc/systemd/system/multi-user.target.wants/fastpaca.service"), "it does not start with the machine")

	// The port is the one thing that an administrator has changed.
	free, err := proc.FreeAddr()
	require.NoError(t, err)
	const conf = "/etc/fastpaca/fastpaca.env"
	require.Contains(t, h.read(conf), "\nFASTPACA_LISTEN=127.0.0.1:4000\n")
	h.write(conf, strings.Replace(h.read(conf), "127.0.0.1:4000", free.String(), 1), 0o640)
	server := h.start(free)
	converse(t, server)

	// An upgrade restarts the service and keeps the configuration.
	h.write("/run/active", "", 0o644)
	_, actions = h.change("dpkg -i /new.deb")
	require.Equal(t, []string{"restart"}, actions)
	remembers(t, server)
	require.NoError(t, server.Terminate(30*time.Second))
	require.Equal(t, "fastpaca v1.2.0", h.run("fastpaca version"))
	server = h.start(free)
	remembers(t, server)
	require.NoError(t, server.Terminate(30*time.Second))

	// It leaves a service alone that an administrator has stopped.
	h.run("rm /run/active")
	_, actions = h.change("dpkg -i /new.deb")
	require.Empty(t, actions)

	// A removal stops the service and keeps data and configuration; with the package, the service
	// comes back.
	const sums = "cd /var/lib/fastpaca && find . -type f | sort | xargs sha256sum"
	stored := h.run(sums)
	require.Contains(t, stored, "node.json")
	_, actions = h.change("dpkg -r fastpaca")
	require.Equal(t, []string{"stop"}, actions)
	require.Equal(t, stored, h.run(sums))
	require.False(t, h.exists("/usr/bin/fastpaca"))
	require.Contains(t, h.read(conf), free.String())
	_, actions = h.change("dpkg -i /new.deb")
	require.Equal(t, []string{"start"}, actions)
	server = h.start(free)
	remembers(t, server)
	require.NoError(t, server.Terminate(30*time.Second))

	// A purge takes the configuration and says where the conversations are.
	stored = h.run(sums)
	printed, _ := h.change("dpkg -P fastpaca")
	require.Contains(t, printed, "the conversations are still in /var/lib/fastpaca")
	require.False(t, h.exists("/etc/fastpaca"))
	require.False(t, h.exists("/etc/systemd/system/multi-user.target.wants/fastpaca.service"))
	require.Equal(t, stored, h.run(sums))
}

// TestRPMScripts runs the package's scripts with the arguments that rpm gives them.
func TestRPMScripts(t *testing.T) {
	needRoot(t)
	scripts := map[string]string{}
	for _, name := range []string{"after-install.sh", "before-remove.sh", "after-remove.sh"} {
		scripts[name] = read(t, "package/"+name)
	}
	h := newHost(t)
	for name, text := range scripts {
		h.write("/"+name, text, 0o755)
	}
	f := func(command string, want ...string) (printed string) {
		t.Helper()
		printed, actions := h.change(command)
		require.Equal(t, want, actions, command)
		return printed
	}
	f("/after-install.sh 1", "preset") // the distribution decides whether it starts
	require.Equal(t, "fastpaca fastpaca 750", h.run("stat -c '%U %G %a' /var/lib/fastpaca"))
	h.write("/var/lib/fastpaca/node.json", "{}", 0o640)
	// An upgrade installs the new version before it removes the old one.
	f("/after-install.sh 2", "try-restart")
	f("/before-remove.sh 1")
	require.Empty(t, f("/after-remove.sh 1"))
	f("/before-remove.sh 0", "disable")
	require.Contains(t, f("/after-remove.sh 0"), "the conversations are still in /var/lib/fastpaca")
	require.True(t, h.exists("/var/lib/fastpaca/node.json"))
}

// requireManual checks that the archive, the deb and the rpm in dist each contain all of docs/.
func requireManual(t *testing.T, dist string) {
	t.Helper()
	list := func(command string) string {
		cmd := exec.Command("sh", "-ec", command)
		cmd.Dir = dist
		out, err := cmd.Output()
		require.NoError(t, err, command)
		return string(out)
	}
	archive := list("tar -tzf *.tar.gz")
	deb := list("dpkg-deb --contents *.deb")
	rpm := list("cat *.rpm") // its header has the names of directories and of files, uncompressed
	require.True(t, strings.Contains(rpm, "/usr/share/doc/fastpaca/docs/\x00"), "the rpm lacks docs/")
	pages, err := os.ReadDir("../docs")
	require.NoError(t, err)
	for _, page := range pages {
		require.Contains(t, archive, "\ndocs/"+page.Name()+"\n")
		require.Contains(t, deb, "./usr/share/doc/fastpaca/docs/"+page.Name()+"\n")
		require.True(t, strings.Contains(rpm, "\x00"+page.Name()+"\x00"), "the rpm lacks %s", page.Name())
	}
}
