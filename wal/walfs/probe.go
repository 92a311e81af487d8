package walfs

import "io"

// uncachedOpener is an FS whose reads can bypass the page cache.
type uncachedOpener interface {
	openUncached(name string) (File, error)
}

// Probe reads the first block of a file, from the device itself if the file system allows that.
func Probe(fs FS, name string) error {
	open := fs.Open
	if uncached, ok := fs.(uncachedOpener); ok {
		open = uncached.openUncached
	}
	f, err := open(name)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // only read
	_, err = f.ReadAt(Aligned(DirectAlign), 0)
	if err == io.EOF {
		return nil
	}
	return err
}
