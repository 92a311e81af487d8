package process

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestMemoryOfControlGroups(t *testing.T) {
	f := func(want int64, self string, files map[string]string) {
		t.Helper()
		sys := fstest.MapFS{}
		for name, text := range files {
			sys[name] = &fstest.MapFile{Data: []byte(text)}
		}
		require.Equal(t, want, groupMemory(sys, self, 1000))
	}
	// MemoryMax= of a systemd unit.
	const unit = "0::/system.slice/fastpaca.service\n"
	f(1000, unit, nil)
	f(400, unit, map[string]string{"system.slice/fastpaca.service/memory.max": "400\n"})
	f(300, unit, map[string]string{
		"system.slice/fastpaca.service/memory.max": "400\n", "system.slice/memory.max": "300\n",
	})
	f(400, unit, map[string]string{
		"system.slice/fastpaca.service/memory.max": "400\n", "system.slice/memory.max": "max\n",
		"system.slice/other.service/memory.max": "100\n",
	})
	f(1000, unit, map[string]string{"system.slice/fastpaca.service/memory.max": "2000\n"})

	// MemoryHigh= counts like MemoryMax=, also in a parent. The lower one wins.
	const service = "system.slice/fastpaca.service/"
	f(200, unit, map[string]string{service + "memory.max": "max\n", service + "memory.high": "200\n"})
	f(200, unit, map[string]string{service + "memory.max": "400\n", "system.slice/memory.high": "200\n"})
	f(400, unit, map[string]string{service + "memory.max": "400\n", service + "memory.high": "max\n"})
	f(400, unit, map[string]string{service + "memory.max": "400\n", service + "memory.high": "500\n"})
	f(200, "0::/\n", map[string]string{"memory.max": "500\n", "memory.high": "200\n"})

	// A container sees its own group as the root, whatever its path is called outside.
	f(500, "0::/\n", map[string]string{"memory.max": "500\n"})
	f(500, "0::/../../docker/1f\n", map[string]string{"memory.max": "500\n"})
	f(500, "", map[string]string{"memory.max": "500\n"})

	// Version 1 has a tree for each controller.
	const old = "5:cpu,cpuacct:/a\n4:memory:/system.slice/fastpaca.service\n1:name=systemd:/b\n0::/c\n"
	f(600, old, map[string]string{
		"memory/system.slice/fastpaca.service/memory.limit_in_bytes": "600\n",
		"memory/system.slice/memory.limit_in_bytes":                  "9223372036854771712\n",
		"memory/a/memory.limit_in_bytes":                             "1\n",
	})
	f(700, "4:hugetlb,memory:/docker/1f\n", map[string]string{"memory/memory.limit_in_bytes": "700\n"})
}
