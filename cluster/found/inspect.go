package found

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Inspect opens the data directory of a stopped node without writing to it, so that it also works
// on a read-only copy. Unlike OpenDirectory it accepts one whose log is missing: see CheckLog.
func Inspect(path string) (*Directory, error) { return inspect(path, identityFile) }

func inspect(path, name string) (*Directory, error) {
	file := filepath.Join(path, name)
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("not a data directory: %w", err)
	}
	d := &Directory{Path: path}
	if d.Identity, err = decodeIdentity(data); err != nil {
		return nil, fmt.Errorf("node identity %s: %w", file, err)
	}
	if d.lock, err = os.Open(filepath.Join(path, "LOCK")); err != nil {
		d.lock, err = os.Open(file) // no node has run on this copy
	}
	if err != nil {
		return nil, err
	}
	if errors.Is(unix.Flock(int(d.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
		_ = d.Close() // only read
		return nil, fmt.Errorf("data directory %s is in use by another fastpaca process: stop it first", path)
	}
	return d, nil
}

// CheckLog returns an error if the directory had a log and has none.
func (d *Directory) CheckLog() error { return d.missesLog() }

// AwaitsCluster reports whether a data directory is new, or belongs to no cluster yet. It writes
// nothing, and leaves every fault to OpenDirectory.
func AwaitsCluster(path string) bool {
	data, err := os.ReadFile(filepath.Join(path, identityFile))
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	id, err := decodeIdentity(data)
	return err == nil && id.ClusterID == ""
}
