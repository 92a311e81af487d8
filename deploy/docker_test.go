package deploy

import (
	"crypto/sha256"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

// dockerIgnores returns whether a file stays out of the image's build, by the lines of a
// .dockerignore: the last pattern that matches the file or a directory above it decides.
func dockerIgnores(t *testing.T, patterns []string, file string) bool {
	t.Helper()
	ignored := false
	for _, pattern := range patterns {
		if pattern == "" || strings.HasPrefix(pattern, "#") {
			continue
		}
		plain, keep := strings.CutPrefix(pattern, "!")
		expr := strings.NewReplacer(`\*\*/`, `(.*/)?`, `\*`, `[^/]*`).Replace(regexp.QuoteMeta(plain))
		if regexp.MustCompile(`^` + expr + `(/|$)`).MatchString(file) {
			ignored = !keep
		}
	}
	return ignored
}

func TestDockerIgnores(t *testing.T) {
	patterns := []string{"# a comment", "*", "!cmd", "!jepsen/planted", "**/testdata", "**/*_test.go"}
	for file, want := range map[string]bool{
		"README.md": true, "cmd/fastpaca/main.go": false, "cmd/fastpaca/main_test.go": true, "cmd/testdata/a/b": true, "cmdx/a": true,
		"jepsen/planted/on.go": false, "jepsen/doc.go": true,
	} {
		require.Equal(t, want, dockerIgnores(t, patterns, file), file)
	}
}

// dockerStep is an instruction of a Dockerfile, its continued lines joined.
type dockerStep struct{ name, args string }

// dockerStages returns the steps of the Dockerfile's two stages.
func dockerStages(t *testing.T) (build, image []dockerStep) {
	t.Helper()
	text := regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(read(t, "Dockerfile"), "")
	text = strings.ReplaceAll(text, "\\\n", " ")
	var stages [][]dockerStep
	for line := range strings.SplitSeq(text, "\n") {
		name, args, _ := strings.Cut(line, " ")
		if name == "FROM" {
			stages = append(stages, nil)
		}
		if name != "" {
			last := len(stages) - 1
			stages[last] = append(stages[last], dockerStep{name, args})
		}
	}
	require.Len(t, stages, 2)
	return stages[0], stages[1]
}

func sum(t *testing.T, path string) [sha256.Size]byte {
	t.Helper()
	b, err := os.ReadFile(path)
	require.NoError(t, err)
	return sha256.Sum256(b)
}

// TestDockerfileBuilds runs the build stage's commands on the files that Dockerfile.dockerignore
// lets in. The binary must be the one that `make build` makes, byte for byte.
func TestDockerfileBuilds(t *testing.T) {
	suite.Need(t, suite.Packages)
	src, out := t.TempDir(), t.TempDir()
	patterns := strings.Split(read(t, "Dockerfile.dockerignore"), "\n")
	copyFiles := func(wanted func(string) bool) {
		for _, name := range repoFiles(t) {
			if !dockerIgnores(t, patterns, name) && wanted(name) {
				copyFile(t, filepath.Join("..", name), filepath.Join(src, name))
			}
		}
	}
	env := append(os.Environ(), "VERSION=v1.2.3-test", "TARGETOS="+runtime.GOOS, "TARGETARCH="+runtime.GOARCH)
	ran := 0
	build, _ := dockerStages(t)
	for _, step := range build {
		switch step.name {
		case "FROM", "WORKDIR", "ARG":
		case "COPY":
			sources := strings.Fields(step.args)
			sources = sources[:len(sources)-1]
			copyFiles(func(name string) bool {
				for _, s := range sources {
					if s == "." || s == name {
						return true
					}
				}
				return false
			})
		case "RUN":
			cmd := exec.Command("sh", "-c", strings.ReplaceAll(step.args, "/out/", out+"/"))
			cmd.Dir, cmd.Env = src, env
			printed, err := cmd.CombinedOutput()
			require.NoError(t, err, "RUN %s\n%s", step.args, printed)
			ran++
		default:
			t.Fatalf("this test does not know %s %s", step.name, step.args)
		}
	}
	require.GreaterOrEqual(t, ran, 2, "RUN lines")
	info, err := os.Stat(filepath.Join(out, "data"))
	require.NoError(t, err)
	require.True(t, info.IsDir())

	made := filepath.Join(t.TempDir(), "fastpaca")
	runMake(t, "build", "VERSION=v1.2.3-test", "BIN="+made)
	require.Equal(t, sum(t, made), sum(t, filepath.Join(out, "fastpaca")), "the image's binary is not that of make build")
	printed, err := exec.Command(made, "version").Output()
	require.NoError(t, err)
	require.Equal(t, "fastpaca v1.2.3-test\n", string(printed))
}

func runMake(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.Command("make", args...)
	cmd.Dir = ".."
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "make %s\n%s", strings.Join(args, " "), out)
}

func copyFile(t *testing.T, from, to string) {
	t.Helper()
	in, err := os.Open(from)
	require.NoError(t, err)
	defer in.Close()
	info, err := in.Stat()
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(filepath.Dir(to), 0o755))
	out, err := os.OpenFile(to, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, info.Mode().Perm())
	require.NoError(t, err)
	_, err = io.Copy(out, in)
	require.NoError(t, err)
	require.NoError(t, out.Close())
}

// TestMakeInstall lays binary, unit and configuration where a distribution's package wants them,
// and keeps a configuration that is there.
func TestMakeInstall(t *testing.T) {
	bin := filepath.Join(t.TempDir(), "fastpaca")
	require.NoError(t, os.WriteFile(bin, []byte("a binary"), 0o755))
	dest := t.TempDir()
	install := func(prefix string) {
		runMake(t, "install", "BIN="+bin, "DESTDIR="+dest, "PREFIX="+prefix)
		require.Equal(t, "a binary", read(t, filepath.Join(dest, prefix, "bin/fastpaca")))
	}
	install("/home/ada/.local")
	entries, err := os.ReadDir(dest)
	require.NoError(t, err)
	require.Len(t, entries, 1, "systemd reads nothing below a home directory")
	if runtime.GOOS != "linux" {
		return
	}
	install("/usr/local")
	require.Equal(t, read(t, "fastpaca.service"), read(t, filepath.Join(dest, "usr/local/lib/systemd/system/fastpaca.service")))
	conf := filepath.Join(dest, "etc/fastpaca/fastpaca.env")
	require.Equal(t, read(t, "fastpaca.env"), read(t, conf))
	require.NoError(t, os.WriteFile(conf, []byte("FASTPACA_LISTEN=:4000\n"), 0o640))
	install("/usr")
	require.Contains(t, read(t, filepath.Join(dest, "usr/lib/systemd/system/fastpaca.service")), "\nExecStart=/usr/bin/fastpaca server\n")
	for _, unit := range []string{"fastpaca.service", "fastpaca-backup.service", "fastpaca-backup.timer"} {
		_, rest, _ := strings.Cut(read(t, filepath.Join(dest, "usr/lib/systemd/system", unit)), "\nDocumentation=file:/usr/share/")
		page, _, _ := strings.Cut(rest, "\n")
		require.FileExists(t, filepath.Join(dest, "usr/share", page), unit)
	}
	require.Equal(t, "FASTPACA_LISTEN=:4000\n", read(t, conf))
}
