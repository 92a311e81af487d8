package walfs

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

func (fs osFS) openUncached(name string) (File, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|unix.O_DIRECT, 0)
	if err != nil {
		return fs.Open(name) // a file system without O_DIRECT
	}
	return uncachedFile{&osFile{f: f}}, nil
}

type uncachedFile struct{ *osFile }

func (u uncachedFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := u.osFile.ReadAt(p, off)
	// Package os continues a short read at the end of the file, which is not aligned.
	if n > 0 && errors.Is(err, unix.EINVAL) {
		err = io.EOF
	}
	return n, err
}
