package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/fastpaca/context-store/wal/walfs"
)

// Listings is a file system on which all groups share one listing of each directory. A group looks for its
// few files several times for each snapshot and each purge, and a directory has those of the whole node.
//
// The listing follows every change that is made through Listings. Files that something else has added
// or removed show after the next Refresh. List itself always reads the disk.
type Listings struct {
	walfs.FS

	mu       sync.Mutex
	dirs     map[string]*listing
	inFlight map[string]*pathUse // by path
}

// listing has the names of one directory.
type listing struct {
	ready   chan struct{} // closed once the directory is read
	err     error
	names   map[string][]string // sorted, by the part before the first dash; nil until ready
	pending []nameChange        // that ended while the directory was read
}

// nameChange is the effect of a call on one path.
type nameChange struct {
	path   string
	exists bool
}

// pathUse counts the calls in flight on one path.
type pathUse struct {
	calls      int
	overlapped bool // so the disk may have seen them in another order than they return
}

// NewListings wraps a file system.
func NewListings(disk walfs.FS) *Listings {
	return &Listings{FS: disk, dirs: map[string]*listing{}, inFlight: map[string]*pathUse{}}
}

// Refresh makes later calls read the directories again.
func (l *Listings) Refresh() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.dirs)
}

// ListGroup returns the sorted names in dir that begin with the number of a group and a dash.
func (l *Listings) ListGroup(dir string, group uint32) ([]string, error) {
	dir = filepath.Clean(dir)
	l.mu.Lock()
	shared, known := l.dirs[dir]
	if !known {
		shared = &listing{ready: make(chan struct{})}
		l.dirs[dir] = shared
	}
	l.mu.Unlock()
	if !known {
		l.read(dir, shared)
	}
	<-shared.ready
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(shared.names[groupPrefix(group)]), shared.err
}

// read fills a listing. It holds no lock meanwhile, so that a slow disk delays no change.
func (l *Listings) read(dir string, into *listing) {
	defer close(into.ready)
	names, err := l.FS.List(dir)
	byPrefix := map[string][]string{}
	for _, name := range names {
		prefix := prefixOf(name)
		byPrefix[prefix] = append(byPrefix[prefix], name)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		into.err = err
		delete(l.dirs, dir)
		return
	}
	into.names = byPrefix
	// The disk may or may not have shown these. Applying one twice does no harm.
	for _, c := range into.pending {
		into.apply(c)
	}
	into.pending = nil
}

// prefixOf returns a name up to and including its first dash, or "" if it has none.
func prefixOf(name string) string { return name[:strings.IndexByte(name, '-')+1] }

func (s *listing) apply(c nameChange) {
	if s.names == nil {
		s.pending = append(s.pending, c)
		return
	}
	name := filepath.Base(c.path)
	prefix := prefixOf(name)
	at, listed := slices.BinarySearch(s.names[prefix], name)
	switch {
	case c.exists && !listed:
		s.names[prefix] = slices.Insert(s.names[prefix], at, name)
	case !c.exists && listed:
		s.names[prefix] = slices.Delete(s.names[prefix], at, at+1)
	}
}

// Create implements walfs.FS.
func (l *Listings) Create(path string) (walfs.File, error) {
	end := l.begin(nameChange{path, true})
	f, err := l.FS.Create(path)
	end(err == nil)
	return f, err
}

// Rename implements walfs.FS.
func (l *Listings) Rename(from, to string) error {
	end := l.begin(nameChange{from, false}, nameChange{to, true})
	err := l.FS.Rename(from, to)
	end(err == nil)
	return err
}

// Remove implements walfs.FS.
func (l *Listings) Remove(path string) error {
	end := l.begin(nameChange{path, false})
	err := l.FS.Remove(path)
	end(err == nil || errors.Is(err, fs.ErrNotExist))
	return err
}

// begin notes a call. end applies its changes if they are certain, and otherwise drops the listing: a
// call that failed may still have changed the directory.
func (l *Listings) begin(changes ...nameChange) (end func(certain bool)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range changes {
		use := l.inFlight[c.path]
		if use == nil {
			use = &pathUse{}
			l.inFlight[c.path] = use
		}
		use.calls++
		use.overlapped = use.overlapped || use.calls > 1
	}
	return func(certain bool) { l.end(changes, certain) }
}

func (l *Listings) end(changes []nameChange, certain bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range changes {
		use := l.inFlight[c.path]
		use.calls--
		if use.calls == 0 {
			delete(l.inFlight, c.path)
		}
		dir := filepath.Dir(c.path)
		shared := l.dirs[dir]
		switch {
		case !certain || use.overlapped:
			delete(l.dirs, dir)
		case shared != nil:
			shared.apply(c)
		}
	}
}
