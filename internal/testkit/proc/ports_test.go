package proc

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// manyPorts is enough for a random choice to repeat some port.
const manyPorts = 700

// Tests choose the ports of a cluster before they start its nodes, and packages run in parallel.
func TestNoPortIsReturnedTwice(t *testing.T) {
	var ports []string
	for range manyPorts {
		port, err := FreePort()
		require.NoError(t, err)
		ports = append(ports, fmt.Sprint(port))
	}
	if os.Getenv("TESTSERVER_PRINT_PORTS") != "" {
		fmt.Println(strings.Join(ports, " "))
		return
	}

	other := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	other.Env = append(os.Environ(), "TESTSERVER_PRINT_PORTS=1")
	out, err := other.Output()
	require.NoError(t, err)
	line, _, _ := strings.Cut(string(out), "\n")
	ports = append(ports, strings.Fields(line)...)
	require.Len(t, ports, 2*manyPorts)

	seen := map[string]bool{}
	for _, port := range ports {
		require.False(t, seen[port], "port %s was returned twice", port)
		seen[port] = true
	}
}

func TestEveryPortOfARangeIsReservedAndUsable(t *testing.T) {
	first, err := FreePorts(3)
	require.NoError(t, err)
	for port := first; port < first+3; port++ {
		require.Error(t, reservePort(port))
		server, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		require.NoError(t, err)
		require.NoError(t, server.Close())
	}
}
