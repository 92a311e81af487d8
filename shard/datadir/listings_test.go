package datadir

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/wal/walfs"
)

// slowDisk lets time pass before and after each call, so that calls take effect in another order than they
// return. Some fail, with or without having had their effect.
type slowDisk struct {
	*walfs.Mem
	mu  sync.Mutex
	rng *rand.Rand
}

func (d *slowDisk) draw(n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.rng.IntN(n)
}

func (d *slowDisk) slowly(call func() error) error {
	time.Sleep(time.Duration(d.draw(1e6)))
	if d.draw(40) == 0 {
		return syscall.EIO
	}
	err := call()
	time.Sleep(time.Duration(d.draw(1e6)))
	if d.draw(40) == 0 {
		return syscall.EIO
	}
	return err
}

func (d *slowDisk) Create(path string) (f walfs.File, err error) {
	err = d.slowly(func() error {
		f, err = d.Mem.Create(path)
		return err
	})
	return f, err
}

func (d *slowDisk) List(dir string) (names []string, err error) {
	err = d.slowly(func() error {
		names, err = d.Mem.List(dir)
		return err
	})
	return names, err
}

func (d *slowDisk) Remove(path string) error {
	return d.slowly(func() error { return d.Mem.Remove(path) })
}

func (d *slowDisk) Rename(from, to string) error {
	return d.slowly(func() error { return d.Mem.Rename(from, to) })
}

// A name that a listing lacks would keep its purged text.
func TestListingsEqualTheDisk(t *testing.T) {
	const groups = 2
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			disk := &slowDisk{Mem: walfs.NewMem(), rng: rand.New(rand.NewPCG(seed, 0))}
			require.NoError(t, disk.MkdirAll("/d"))
			l := NewListings(disk)
			path := func() string { return fmt.Sprintf("/d/%03d-%d", disk.draw(groups), disk.draw(3)) }
			calls := []func(){
				func() { _, _ = l.Create(path()) },
				func() { _ = l.Remove(path()) },
				func() { _ = l.Rename(path(), path()) },
				func() { _, _ = l.ListGroup("/d", 0) },
				l.Refresh,
			}
			for round := range 200 {
				var running sync.WaitGroup
				for range 3 {
					running.Go(calls[disk.draw(len(calls))])
				}
				running.Wait()
				for group := range uint32(groups) {
					got, err := l.ListGroup("/d", group)
					for err != nil {
						got, err = l.ListGroup("/d", group)
					}
					want, err := disk.Mem.List("/d")
					require.NoError(t, err)
					want = slices.DeleteFunc(want, func(name string) bool { return !strings.HasPrefix(name, groupPrefix(group)) })
					require.True(t, slices.Equal(want, got), "seed %d, round %d: %v is not %v", seed, round, got, want)
				}
			}
			require.Empty(t, l.inFlight)
		})
	}
}

func TestGroupsShareOneListing(t *testing.T) {
	d, mem := newDir(t)
	lists := 0
	l := NewListings(walfs.NewFaulty(mem, func(c walfs.Call) (f walfs.Fault) {
		if c.Op == walfs.OpList {
			lists++
		}
		return f
	}))
	d.FS, d.Listings = l, l
	for group := range uint32(Groups) {
		for index := range uint64(2) {
			_, err := d.Write(group, index, fill)
			require.NoError(t, err)
			require.NoError(t, d.KeepNewest(group))
		}
	}
	require.Equal(t, 1, lists)
	names, err := mem.List(SnapDir(d.Path))
	require.NoError(t, err)
	require.Len(t, names, Groups)
}
