package found

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/wal/walfs"
)

// RestoreFile marks a directory that a restore has filled, until its first start.
const RestoreFile = "restore.json"

// IsRestored reports whether a data directory has a RestoreFile.
func IsRestored(root string) bool {
	_, err := os.Stat(filepath.Join(root, RestoreFile))
	return err == nil
}

// StoreFolders returns the folders of a data directory that hold the store. Each may be a volume.
func StoreFolders(root string) []string {
	return []string{datadir.WALDir(root), datadir.SnapDir(root), datadir.HistoryDir(root), datadir.IdleDir(root)}
}

// Contents returns the names in a folder, without those that a new volume or macOS puts there. A
// missing folder is empty.
func Contents(folder string) (names []string, err error) {
	entries, err := os.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if e.Name() != "lost+found" && !walfs.IsMacMetadata(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// HasContents reports whether a folder has Contents, or may have, because it cannot be read.
func HasContents(folder string) bool {
	names, err := Contents(folder)
	return err != nil || len(names) > 0
}

// hasStore reports whether a node has stored anything in the directory.
func (d *Directory) hasStore() bool {
	if IsRestored(d.Path) {
		// A restore writes all but the log before there is an identity.
		return HasContents(datadir.WALDir(d.Path))
	}
	return slices.ContainsFunc(StoreFolders(d.Path), HasContents)
}
