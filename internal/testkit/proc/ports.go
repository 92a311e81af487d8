package proc

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

const (
	// Servers get ports below the ephemeral range (from 32768 on Linux, 49152 elsewhere), so no
	// outgoing connection takes the port of a killed server. Browsers and Node's fetch block 10080.
	portMin, portMax = 10081, 32000
	maxPortTries     = 100
)

// reservations keeps the sockets of reservePort from the garbage collector, which would close them.
var reservations sync.Map

// FreePort returns an unused TCP port. No other call returns it while this process lives, in this
// process or another.
func FreePort() (int, error) { return FreePorts(1) }

// FreePorts is FreePort for count consecutive ports. It returns the first.
func FreePorts(count int) (int, error) {
	var err error
	for range maxPortTries {
		first := portMin + rand.IntN(portMax-portMin-count)
		err = reservePorts(first, count)
		if err == nil {
			return first, nil
		}
	}
	return 0, fmt.Errorf("no free port in %d tries: %w", maxPortTries, err)
}

func reservePorts(first, count int) error {
	for port := first; port < first+count; port++ {
		if err := reservePort(port); err != nil {
			return err
		}
	}
	return nil
}

// reservePort checks that a TCP port is unused, and binds the UDP port of the same number as a lock.
// The lock holds before a server starts and between its restarts, and ends with this process.
func reservePort(port int) error {
	addr := "127.0.0.1:" + strconv.Itoa(port)
	// The lock comes first, so that the probe never takes the port from a server that is starting.
	lock, err := net.ListenPacket("udp4", addr)
	if err != nil {
		return err
	}
	reservations.Store(port, lock)

	probe, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	return probe.Close()
}
