package delay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"time"
)

const (
	// linkMTU is that of the internet. Slow start counts packets, so a larger one would shorten it.
	linkMTU = 1500
	// linkPackets bounds the packets in transit in one direction.
	linkPackets = 10_000
	linkDevice  = "wan"
)

// Link is two hosts with a delay on each packet between them, and no limit on bandwidth. Unlike
// behind a relay, TCP's slow start and HTTP/2's flow control see the real round trip.
// Nothing else reaches the hosts, and they reach nothing else.
type Link struct{ Near, Far *Host }

// Host is a network namespace. The sockets and processes that its Do creates are in it.
type Host struct {
	thread
	Addr   netip.Addr
	device *os.File
}

// NewLink returns a link with a round-trip time. It needs ip, /dev/net/tun, and root or a user namespace.
func NewLink(roundTrip time.Duration) (*Link, error) {
	l := &Link{
		Near: &Host{thread: newThread(), Addr: netip.MustParseAddr("10.77.0.1")},
		Far:  &Host{thread: newThread(), Addr: netip.MustParseAddr("10.77.0.2")},
	}
	if err := errors.Join(l.Near.connect(l.Far), l.Far.connect(l.Near)); err != nil {
		l.Close()
		return nil, fmt.Errorf("a distant host needs Linux, ip, /dev/net/tun, and root or `unshare -Ur`: %w", err)
	}
	delay := func() time.Duration { return roundTrip / 2 }
	go copyLate(l.Far.device, l.Near.device, linkPackets, delay)
	go copyLate(l.Near.device, l.Far.device, linkPackets, delay)
	return l, nil
}

// Close removes the hosts. Stop their processes first.
func (l *Link) Close() {
	for _, h := range []*Host{l.Near, l.Far} {
		h.device.Close()
		h.end()
	}
}

func (h *Host) connect(peer *Host) error {
	return h.Do(func() (err error) {
		h.device, err = enterNamespace(linkDevice)
		if err != nil {
			return err
		}
		for _, command := range []string{
			"link set lo up",
			fmt.Sprintf("addr add %s peer %s dev %s", h.Addr, peer.Addr, linkDevice),
			fmt.Sprintf("link set %s up mtu %d txqueuelen %d", linkDevice, linkMTU, linkPackets),
		} {
			if err := runIP(command); err != nil {
				return err
			}
		}
		return nil
	})
}

func runIP(command string) error {
	if out, err := exec.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", command, err, out)
	}
	return nil
}

// LockTCP gives new connections from Near a congestion control that no socket can change, as on a
// kernel that has no other. "" lifts that.
func (l *Link) LockTCP(algorithm string) error {
	command := fmt.Sprintf("route replace %s dev %s", l.Far.Addr, linkDevice)
	if algorithm != "" {
		command += " congctl lock " + algorithm
	}
	return l.Near.Do(func() error { return runIP(command) })
}

// Sysctl changes a setting in net.ipv4 of this host alone.
func (h *Host) Sysctl(name, value string) error {
	return h.Do(func() error { return os.WriteFile("/proc/sys/net/ipv4/"+name, []byte(value), 0) })
}

// DialContext connects from this host to an IP address and port.
func (h *Host) DialContext(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = h.Do(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// Listen accepts TCP connections at a free port of this host's address.
func (h *Host) Listen() (listener net.Listener, err error) {
	err = h.Do(func() error {
		listener, err = net.Listen("tcp", netip.AddrPortFrom(h.Addr, 0).String())
		return err
	})
	return listener, err
}
