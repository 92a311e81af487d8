package kinds

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// cost is the most that the node has used in one turn. It depends on the machine, so no rule judges it.
type cost struct {
	memory int64
	cpu    time.Duration
}

func (c cost) String() string {
	if c.memory == 0 {
		return "-"
	}
	return fmt.Sprintf("%d MiB, %d ms", c.memory>>20, c.cpu.Milliseconds())
}

// measureCost runs a turn, and notes its cost unless the node shares the process of the test.
func (c *chat) measureCost(turn func()) {
	pid := c.site.pid
	if pid == 0 {
		turn()
		return
	}
	require.NoError(c.t, proc.ResetHWM(pid))
	before, err := proc.CPU(pid)
	require.NoError(c.t, err)
	turn()
	after, err := proc.CPU(pid)
	require.NoError(c.t, err)
	memory, err := proc.Mem(pid)
	require.NoError(c.t, err)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.row.cost.memory = max(c.row.cost.memory, memory.HWM)
	c.row.cost.cpu = max(c.row.cost.cpu, after-before)
}
