package shard

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
)

// sweepMax bounds the contexts that one tick of one shard looks at: some microseconds.
const sweepMax = 512

// sweep evicts contexts that were not used for Options.ParkAfter. It looks at each of them once in
// that time. On the loop, once a tick.
func (g *group) sweep() {
	n := g.loop.node
	period := int64(n.opt.ParkAfter / tickInterval)
	if g.machine == nil || period == 0 {
		return
	}
	g.sweepDue += int64(g.machine.Len())
	looks := g.sweepDue / period
	g.sweepDue -= looks * period
	horizon := max(int64(n.ticked.Load())-period, 0)
	g.machine.Sweep(int(min(looks, sweepMax)), uint32(horizon))
}

// coldReader returns where the machines of a shard read their idle contexts.
func (n *Node) coldReader(shard uint32) state.ColdReader {
	return func(dst []byte, ref history.Ref) ([]byte, error) {
		dst, err := n.idle.Read(dst, shard, ref)
		return dst, n.markCorrupt(shard, err)
	}
}

// removeScratch removes park/, in which releases before the cold tier kept copies of idle contexts.
func (n *Node) removeScratch() error {
	disk, dir := n.opt.FS, filepath.Join(n.opt.Dir, "park")
	names, err := disk.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		err = errors.Join(err, disk.Remove(filepath.Join(dir, name)))
	}
	if err == nil {
		err = disk.SyncDir(dir) // purged text must not come back with them
		_ = disk.Remove(dir)    // it may be a mount point
	}
	return err
}

// preload sees to it that the context of cmd is in memory, so that the loop does not wait for the
// disk when it applies it. Called by who brings the request.
func (g *group) preload(cmd []byte) state.Code {
	m, id := g.live.Load(), state.CommandID(cmd)
	if m == nil || id == nil || !g.leads.Load() || m.AllInMemory() {
		return state.CodeOK
	}
	c, code := g.lookup(id, state.ExtentOf(cmd))
	if code == state.CodeNotFound {
		return state.CodeOK // it is about to be created, or Apply says so
	}
	if err := m.AwaitBodiesFor(c, cmd); err != nil {
		return g.loop.node.unread(g, err)
	}
	return code
}

// unread handles an error of a context that was to be read from disk. One in the cold tier concerns
// that context alone, and the healer has heard of it. Without its snapshot a shard cannot go on.
func (n *Node) unread(g *group, err error) state.Code {
	if errors.Is(err, ErrAbandoned) {
		return state.CodeNotLeader
	}
	code, ok := LoadFailure(err)
	if !ok {
		n.fatal(fmt.Errorf("%s: %w", groupName(g.id), err))
	}
	return code
}

// LoadFailure returns the code for a request whose context or messages could not be loaded from the cold
// tier. ok is false for any other error.
func LoadFailure(err error) (code state.Code, ok bool) {
	switch {
	case errors.Is(err, errNoRoom):
		return state.CodeOverloaded, true
	case errors.Is(err, state.ErrCorrupt):
		return state.CodeCorrupt, true
	}
	return state.CodeUnavailable, errors.Is(err, state.ErrDropped) || errors.Is(err, ErrAbandoned) || coldError(err)
}

func coldError(err error) bool {
	unread, ok := errors.AsType[*state.RecordError](err)
	return ok && unread.Cold
}
