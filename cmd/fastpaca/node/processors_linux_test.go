package node

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMachineHasTheProcessorsOfTheProcess(t *testing.T) {
	require.GreaterOrEqual(t, machineProcessors(), runtime.NumCPU())
}
