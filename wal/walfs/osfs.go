package walfs

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// OS returns the operating system's file system.
func OS() FS { return osFS{} }

type osFS struct{}

type osFile struct {
	f      *os.File
	direct direct
}

func (osFS) MkdirAll(dir string) error { return os.MkdirAll(dir, 0o750) }

func (osFS) Create(name string) (File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o640)
	if err != nil {
		return nil, err
	}
	return &osFile{f: f}, nil
}

func (osFS) Open(name string) (File, error) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if errors.Is(err, os.ErrPermission) || errors.Is(err, unix.EROFS) {
		f, err = os.Open(name) // an operator who may look, but not write: `fastpaca wal dump`
	}
	if err != nil {
		return nil, err
	}
	return &osFile{f: f}, nil
}

// Rename refuses to replace a file: the log never means to, so a name that is taken is a bug or a second
// process, and both are better found than followed.
func (osFS) Rename(oldName, newName string) error {
	if _, err := os.Lstat(newName); err == nil {
		return &os.LinkError{Op: "rename", Old: oldName, New: newName, Err: os.ErrExist}
	} else if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return os.Rename(oldName, newName)
}

func (osFS) Remove(name string) error { return os.Remove(name) }

// IsMacMetadata reports whether a file name is one that the Finder, or tar on macOS, leaves in any
// folder. Other unknown files must stay visible: they may have a newer format, or purged text.
func IsMacMetadata(name string) bool { return name == ".DS_Store" || strings.HasPrefix(name, "._") }

func (osFS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, 0, len(entries))
	for _, e := range entries {
		if e.Type().IsRegular() && !IsMacMetadata(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

func (osFS) SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	if err := d.Sync(); err != nil {
		_ = d.Close() // read only; the sync error is the one that matters
		return fmt.Errorf("sync of directory %s: %w", dir, err)
	}
	return d.Close()
}

func (o *osFile) ReadAt(p []byte, off int64) (int, error)  { return o.f.ReadAt(p, off) }
func (o *osFile) WriteAt(p []byte, off int64) (int, error) { return o.f.WriteAt(p, off) }
func (o *osFile) Truncate(size int64) error                { return o.f.Truncate(size) }
func (o *osFile) Close() error                             { return errors.Join(o.direct.close(), o.f.Close()) }

func (o *osFile) Size() (int64, error) {
	st, err := o.f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

// unlinkedByStat implements LinkChecker with fstat.
func (o *osFile) unlinkedByStat() bool {
	var st unix.Stat_t
	return unix.Fstat(int(o.f.Fd()), &st) == nil && st.Nlink == 0
}

func (o *osFile) Allocate(size int64) error {
	if err := fallocate(o.f, size); err != nil {
		return &os.PathError{Op: "fallocate", Path: o.f.Name(), Err: err}
	}
	return nil
}

func (o *osFile) Sync() error {
	if err := fdatasync(o.f); err != nil {
		return &os.PathError{Op: "fdatasync", Path: o.f.Name(), Err: err}
	}
	return nil
}
