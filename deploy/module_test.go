package deploy

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"
)

const modulePath = "github.com/fastpaca/context-store"

// repoFile is a file of the repository, by its path from the root. It implements zip.File.
type repoFile string

func (f repoFile) Path() string                 { return string(f) }
func (f repoFile) Lstat() (os.FileInfo, error)  { return os.Lstat(filepath.Join("..", string(f))) }
func (f repoFile) Open() (io.ReadCloser, error) { return os.Open(filepath.Join("..", string(f))) }

// repoFiles lists the files that git tracks, and new ones that the next commit may add.
func repoFiles(t *testing.T) []string {
	t.Helper()
	suite.Need(t, suite.Packages)
	cmd := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	cmd.Dir = ".."
	out, err := cmd.Output()
	require.NoError(t, err, "this test reads the list of files from git: run it in a checkout")
	var files []string
	for name := range strings.SplitSeq(strings.TrimSuffix(string(out), "\x00"), "\x00") {
		if _, err := repoFile(name).Lstat(); errors.Is(err, fs.ErrNotExist) {
			continue // removed, and not committed yet
		}
		files = append(files, name)
	}
	require.Greater(t, len(files), 300, "files of the repository")
	return files
}

// checkName returns an error if Go modules or Windows refuse a file of this name.
func checkName(path string) error {
	if err := module.CheckFilePath(path); err != nil {
		return err
	}
	for elem := range strings.SplitSeq(path, "/") {
		if strings.HasSuffix(elem, " ") {
			return fmt.Errorf("%q: Windows drops the space at the end of %q", path, elem)
		}
	}
	return nil
}

func TestCheckName(t *testing.T) {
	for _, name := range []string{
		"aux.go", "wal/aux.go", "raft/testdata/fuzz/NUL", "wal/com1.txt", "docs/a:b.md", "docs/what?.md", "docs/end.", "docs/end ", "docs /a.md",
	} {
		require.Error(t, checkName(name), name)
	}
	for _, name := range []string{"auxiliary.go", ".gitignore", "shard/testdata/session1.tar.gz", "raft/testdata/fuzz/FuzzLog/0a1b"} {
		require.NoError(t, checkName(name), name)
	}
}

// TestModuleZip packs the repository as Go's module proxy does for `go install` and `go get`.
func TestModuleZip(t *testing.T) {
	var files []zip.File
	for _, name := range repoFiles(t) {
		require.NoError(t, checkName(name))
		files = append(files, repoFile(name))
	}
	require.NoError(t, zip.Create(io.Discard, module.Version{Path: modulePath, Version: "v0.1.0"}, files))
	// Create refuses a name that checkName knows as well, should one come from elsewhere.
	files = append(files, renamed{repoFile("go.mod"), "aux.go"})
	require.ErrorContains(t, zip.Create(io.Discard, module.Version{Path: modulePath, Version: "v0.1.0"}, files), "aux.go")
}

type renamed struct {
	repoFile
	path string
}

func (f renamed) Path() string { return f.path }
