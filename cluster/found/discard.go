package found

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/fastpaca/context-store/internal/durable"
	"github.com/fastpaca/context-store/wal/walfs"
)

// discardedFile is the identity of a directory whose files are about to be deleted.
const discardedFile = identityFile + ".discarded"

// Discard gives up the directory's identity and its store, atomically. The next OpenDirectory
// deletes their files, and finds a new directory.
func (d *Directory) Discard() error {
	if err := os.Rename(filepath.Join(d.Path, identityFile), filepath.Join(d.Path, discardedFile)); err != nil {
		return err
	}
	return walfs.OS().SyncDir(d.Path)
}

// finishDiscard deletes the files after Discard. It can be repeated after a crash.
func (d *Directory) finishDiscard() error {
	mark := filepath.Join(d.Path, discardedFile)
	_, err := os.Stat(mark)
	if err != nil {
		return nil
	}
	_, err = os.Stat(filepath.Join(d.Path, identityFile))
	if !errors.Is(err, fs.ErrNotExist) {
		return durable.Remove(mark) // an older build, or a rescue, has put the directory to use since
	}
	for _, folder := range StoreFolders(d.Path) {
		if err := emptyFolder(folder); err != nil {
			return err
		}
	}
	return durable.Remove(mark)
}

// emptyFolder durably deletes the Contents of a folder. The folder stays, since it may be a volume.
func emptyFolder(folder string) error {
	names, err := Contents(folder)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := os.RemoveAll(filepath.Join(folder, name)); err != nil {
			return err
		}
	}
	err = walfs.OS().SyncDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
