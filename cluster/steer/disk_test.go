package steer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/wal/diskwait"
)

func TestDiskVerdicts(t *testing.T) {
	lasting := func(wait time.Duration) diskwait.Reading {
		return diskwait.Reading{Known: true, Current: wait, Longest: wait, SlowFor: diskwait.Window}
	}
	disks := map[byte]diskwait.Reading{
		'?': {}, // also that of an older build
		'.': {Known: true},
		'b': {Known: true, Longest: 100 * ms},                    // busy
		'o': {Known: true, Longest: 300 * ms, SlowFor: 300 * ms}, // slow once
		's': lasting(300 * ms),
		'h': lasting(diskwait.Hang),
		'H': lasting(time.Hour),
	}
	for _, c := range []struct{ reads, syncs, want string }{
		{"..s", "???", "[  slow_disk]"},
		{"???", "..s", "[  slow_disk]"},
		{"???", "..H", "[  slow_disk]"},
		{"..h", "???", "[  reads_hang]"},
		{"...hH", ".....", "[   reads_hang reads_hang]"},
		{"..h", "HH.", "[  slow_disk]"},
		{".h", "..", "[ slow_disk]"},
		{"..o", "..o", "[  ]"},
		{"bbs", "bbs", "[  ]"},
		{"sss", "sss", "[  ]"},
		{"hhH", "...", "[  ]"},
		{"??H", "...", "[  ]"},
		{"?.H", "?.H", "[  ]"},
		{"H", "H", "[]"},
	} {
		got := newNodes(len(c.reads)).run(2*time.Second, fault{local: func(id uint64, l *Local) {
			l.Disk.Reads, l.Disk.Syncs = disks[c.reads[id-1]], disks[c.syncs[id-1]]
		}})
		require.Equal(t, c.want, got, "reads %s, syncs %s", c.reads, c.syncs)
	}
}
