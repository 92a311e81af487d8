package process

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// MemoryTotal is what this process may use: the machine's memory, or the limit of its container or
// systemd unit (MemoryMax=, MemoryHigh=) where that is less. 0 means unknown.
func MemoryTotal() int64 {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return 0
	}
	// Without this file, the limit of a container is still found.
	self, _ := os.ReadFile("/proc/self/cgroup")
	return groupMemory(os.DirFS("/sys/fs/cgroup"), string(self), int64(info.Totalram)*int64(info.Unit))
}

// groupMemory returns the lowest memory limit of a process' control groups and of their parents, at
// most total. sys is /sys/fs/cgroup, self is /proc/self/cgroup (cgroups(7)):
//
//	0::/system.slice/fastpaca.service          version 2: one tree
//	4:memory:/system.slice/fastpaca.service    version 1: a tree for each controller
//
// A container may see the path that its group has outside. Its own limit is then in the root.
//
// memory.high is a limit too: the kernel stalls a process above it, and a stalled node loses its leaders.
func groupMemory(sys fs.FS, self string, total int64) int64 {
	const roots = "0::/\n0:memory:/\n"
	for line := range strings.Lines(roots + self) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":")
		controllers, dir, _ := strings.Cut(line, ":")
		tree, files := "", []string{"memory.max", "memory.high"}
		if controllers != "" {
			tree, files = "memory", []string{"memory.limit_in_bytes"}
			if !slices.Contains(strings.Split(controllers, ","), "memory") {
				continue
			}
		}
		for dir = path.Clean("/" + dir); ; dir = path.Dir(dir) {
			for _, file := range files {
				text, _ := fs.ReadFile(sys, path.Join(tree, dir[1:], file)) // most groups have no limit
				n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
				if err == nil && n > 0 {
					total = min(total, n)
				}
			}
			if dir == "/" {
				break
			}
		}
	}
	return total
}
