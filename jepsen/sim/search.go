package sim

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"

	"github.com/fastpaca/context-store/internal/testkit/diskfind"
	"github.com/fastpaca/context-store/wal/walfs"
)

// dataDirs are the directories of a node with files that have text.
var dataDirs = [...]string{"wal", "snap", "idle", "history"}

// searchDisks looks for purged text, all that these ops have sent, on the disks of all members of a
// shard, as somebody would who has the disks after a power cut. The receipts say that nothing is
// left. entry, unless nil, is the indexEntry of a purged context.
func (w *World) searchDisks(g *truth, ops []*op, entry []byte, lost bool) {
	purged := map[uint64]bool{}
	for _, o := range ops {
		if o.sent == 1 { // another attempt may have come after the purge
			purged[o.id] = true
		}
	}
	if len(purged) == 0 && entry == nil {
		return
	}
	for _, m := range w.machines {
		if m.id == 0 || !g.conf.Member(m.id) || m.losses > 0 && !lost {
			continue
		}
		disk := m.disk.mem.Crash(rand.New(rand.NewPCG(0, 0)), walfs.CrashOptions{})
		for _, dir := range dataDirs {
			names, err := disk.List(filepath.Join(dataDir, dir))
			if err != nil {
				w.violate("%s: %v", m, err)
			}
			for _, name := range names {
				path := filepath.Join(dataDir, dir, name)
				if id, around, err := searchFile(disk, path, purged, entry); err != nil || id != 0 {
					w.violate("%s has text of op %d in %s, though it was purged and all replicas of shard %d are done: %q %v",
						m, id, path, g.id, around, err)
					return
				}
			}
		}
	}
	w.count.Searched++
}

// searchAgain does that for all purges, when all is over: what was away or was made a member again
// must not have brought anything back.
func (w *World) searchAgain() {
	for _, g := range w.groups {
		var gone []*op
		for _, ctx := range w.model.contexts {
			if ctx.shard != g.id {
				continue
			}
			for _, l := range ctx.lives[:len(ctx.lives)-1] {
				gone = append(gone, l.writers...)
			}
			for i := range ctx.erasures {
				gone = append(gone, ctx.erasures[i].writer)
			}
		}
		w.searchDisks(g, gone, nil, true)
	}
}

// searchFile returns the first op whose text or metadata stand in a file, 0 if there is none.
func searchFile(disk *walfs.Mem, path string, purged map[uint64]bool, entry []byte) (id uint64, around []byte, err error) {
	f, err := disk.Open(path)
	if err != nil {
		return 0, nil, err
	}
	size, err := f.Size()
	if err != nil {
		return 0, nil, err
	}
	all := make([]byte, size)
	if _, err = f.ReadAt(all, 0); err != nil && !errors.Is(err, io.EOF) {
		return 0, nil, err
	}
	raw, err := diskfind.Behind(path, all)
	if err != nil {
		return 0, nil, fmt.Errorf("%s: %w", path, err)
	}
	if raw != nil { // compressed, a number may be cut off
		all = raw
	}
	if entry != nil && bytes.Contains(all, entry) {
		return 0, entry, errors.New("the id of the context is still there")
	}
	id, around = searchText(all, purged)
	return id, around, nil
}

// searchText returns the first of these ops whose text or metadata stand in b: "op12-0 ...",
// "summary of op12" or "op":12.
func searchText(b []byte, purged map[uint64]bool) (id uint64, around []byte) {
	for at := 0; ; {
		i := bytes.Index(b[at:], []byte("op"))
		if i < 0 {
			return 0, nil
		}
		at += i + len("op")
		id = 0
		digits := bytes.TrimPrefix(b[at:min(len(b), at+20)], []byte(`":`))
		for len(digits) > 0 && digits[0] >= '0' && digits[0] <= '9' {
			id, digits = 10*id+uint64(digits[0]-'0'), digits[1:]
		}
		ours := at > 2 && bytes.IndexByte([]byte(`" `), b[at-3]) >= 0 && len(digits) > 0 && bytes.IndexByte([]byte(`-"},`), digits[0]) >= 0
		if ours && purged[id] {
			return id, b[max(at-100, 0):min(at+100, len(b))]
		}
	}
}
