package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/diskfind"
	"github.com/fastpaca/context-store/jepsen/run/check"
)

// erasedWithin is how long the newest purges may take to be done on all nodes. The pause between
// two passes over the files is ten times as long as a pass.
const erasedWithin = 2 * time.Minute

// judgeErased waits until receipts say that purges are done, and searches the nodes' disks for what
// was written before them.
func (l *clients) judgeErased(ctx context.Context, v *check.Verdict, patience float64) error {
	by, ids := l.livesByID()
	gone := map[uint64]bool{}
	until := time.Now().Add(time.Duration(patience * float64(erasedWithin)))
	for _, id := range ids {
		texts := check.Purged(by[id])
		if len(texts) == 0 {
			continue
		}
		for {
			a := l.send(ctx, l.c.nodes[0], http.MethodGet, "/v1/contexts/"+id+"/erasure", "", nil)
			if a.err == nil && a.code == http.StatusOK && a.Done != "" {
				break
			}
			if time.Now().After(until) {
				v.Add("the purge of %s is not done: %d %s, left on %v, %v", id, a.code, a.Error, a.Left, a.err)
				return nil
			}
			time.Sleep(200 * time.Millisecond)
		}
		for value := range texts {
			gone[value] = true
		}
	}
	if len(gone) == 0 {
		v.Note = "no purge was acknowledged"
		return nil
	}
	for _, n := range l.c.nodes {
		err := n.eachFile(func(path string, file []byte) { check.Erased(v, n.name, path, file, gone) })
		if err != nil {
			return err
		}
	}
	return nil
}

// eachFile gives look all files of a node, decompressed.
func (n *node) eachFile(look func(path string, file []byte)) error {
	return filepath.WalkDir(n.dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || err == nil && !d.Type().IsRegular() {
			return nil
		}
		if err != nil {
			return err
		}
		file, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // removed since
		}
		if err != nil {
			return err
		}
		raw, err := diskfind.Behind(path, file)
		if err != nil {
			return fmt.Errorf("%s: %w", n.name, err)
		}
		if raw != nil {
			file = raw
		}
		look(path, file)
		return nil
	})
}
