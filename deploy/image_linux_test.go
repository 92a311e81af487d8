package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// image is what the Dockerfile's last stage describes, without a container engine.
type image struct {
	root                    string
	env                     []string
	entrypoint, cmd, health []string
}

// inNamespaces runs the test again in network and mount namespaces of its own, and reports whether
// this is that second run.
func inNamespaces(t *testing.T) bool {
	t.Helper()
	const inside = "FASTPACA_TEST_NAMESPACES"
	if os.Getenv(inside) != "" {
		require.NoError(t, unix.Mount("tmpfs", "/run", "tmpfs", 0, "")) // for the names of `ip netns`
		return true
	}
	binary, err := proc.Binary(t.TempDir())
	require.NoError(t, err)
	cmd := exec.Command(os.Args[0], "-test.v", "-test.timeout=10m", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), inside+"=1", "FASTPACA_BIN="+binary)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
	return false
}

func shell(t *testing.T, format string, args ...any) {
	t.Helper()
	script := fmt.Sprintf(format, args...)
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	require.NoError(t, err, "%s\n%s", script, out)
}

// newImage lays out the image's files around the binary under test. TestDockerfileBuilds shows that
// the build stage makes the same binary.
func newImage(t *testing.T) *image {
	t.Helper()
	img, out := &image{root: t.TempDir()}, t.TempDir()
	require.NoError(t, os.Chmod(img.root, 0o755))
	copyFile(t, os.Getenv("FASTPACA_BIN"), filepath.Join(out, "fastpaca"))
	build, steps := dockerStages(t)
	for _, step := range build {
		if step.name == "RUN" && strings.HasPrefix(step.args, "install ") {
			shell(t, "%s", strings.ReplaceAll(step.args, "/out/", out+"/"))
		}
	}
	for _, step := range steps {
		switch step.name {
		case "FROM", "VOLUME", "EXPOSE", "STOPSIGNAL":
		case "COPY":
			words := strings.Fields(strings.ReplaceAll(step.args, "/out/", out+"/"))
			from, to := words[len(words)-2], img.root+words[len(words)-1]
			if strings.HasSuffix(from, "/") {
				from += "*"
			}
			shell(t, "mkdir -p %s; cp -RLp %s %s", filepath.Dir(to), from, to)
			if owner, ok := strings.CutPrefix(words[1], "--chown="); ok {
				shell(t, "chown -R %s %s", owner, to)
			}
		case "ENV":
			img.env = append(img.env, step.args)
		case "ENTRYPOINT":
			require.NoError(t, json.Unmarshal([]byte(step.args), &img.entrypoint))
		case "CMD":
			require.NoError(t, json.Unmarshal([]byte(step.args), &img.cmd))
		case "HEALTHCHECK":
			_, command, _ := strings.Cut(step.args, " CMD ")
			require.NoError(t, json.Unmarshal([]byte(command), &img.health))
		default:
			t.Fatalf("this test does not know %s %s", step.name, step.args)
		}
	}
	// An engine adds these.
	shell(t, "cd %s; mkdir proc dev; ln -s /proc/self/fd/0 dev/stdin", img.root)
	return img
}

// command returns a process in the image, in a network namespace, with the host's directory data at
// /data. user is as in `docker run --user`. Each program replaces the one before, so a signal to the
// process reaches the last.
func (img *image) command(network, data, user string, env []string, args ...string) *exec.Cmd {
	const script = `mount -t proc proc "$1/proc"; mount --bind "$2" "$1/data"; shift 2; exec chroot "$@"`
	cmd := exec.Command("ip", "netns", "exec", network, "sh", "-ec", script, "sh", img.root, data, "--userspec="+user, img.root)
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH")}, img.env...)
	cmd.Env = append(cmd.Env, env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}
