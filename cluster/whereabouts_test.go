package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// restartAt stops the nodes a, b and c and starts them at those addresses, each with one seed: the
// new address of the node that seeds names for it.
func (r *rig) restartAt(addrs, seeds map[string]string) {
	r.t.Helper()
	for name := range addrs {
		r.nodes[name].stop()
	}
	for name, addr := range addrs {
		r.nodes[name].addr = addr
	}
	for name, seed := range seeds {
		r.nodes[name].start([]string{addrs[seed]})
	}
}

// mapsFollow waits until all nodes are connected and all maps have their addresses.
func (r *rig) mapsFollow() {
	r.t.Helper()
	for name, n := range r.nodes {
		for other, x := range r.nodes {
			r.wait(name+" finds "+other, func() bool {
				at := n.Map().ByName(other)
				return at.Addr == x.addr && (n == x || n.transport.Alive(at.ID))
			})
		}
	}
	r.waitReady("a", "b", "c")
}

// newAddrs are addresses where nobody listens yet.
func (r *rig) newAddrs() map[string]string {
	addrs := map[string]string{}
	for _, name := range []string{"a", "b", "c"} {
		ln, err := r.network.ListenAnywhere()
		require.NoError(r.t, err)
		addrs[name] = ln.Addr().String()
		require.NoError(r.t, ln.Close())
	}
	return addrs
}

// Nodes that moved all at once find one another, whichever of them their seeds name.
func TestAllAddressesChange(t *testing.T) { inFakeTime(t, testAllAddressesChange) }

func testAllAddressesChange(t *testing.T, r *rig) {
	// Seeds are IP addresses, and the nodes advertise names, as in Kubernetes.
	r.found(func(o *Options) { o.Advertise = strings.Replace(o.Advertise, "127.0.0.1", "localhost", 1) }, "a", "b", "c")

	r.restartAt(r.newAddrs(), map[string]string{"a": "a", "b": "a", "c": "b"})
	r.mapsFollow()

	// Each node has the address that another one had.
	old := map[string]string{"a": r.nodes["b"].addr, "b": r.nodes["c"].addr, "c": r.nodes["a"].addr}
	r.restartAt(old, map[string]string{"a": "b", "b": "b", "c": "b"})
	r.mapsFollow()
}

// A stranger at the old address of a node, who takes connections and says nothing, holds up nobody.
func TestAStrangerAtAnOldAddress(t *testing.T) { inFakeTime(t, testAStrangerAtAnOldAddress) }

func testAStrangerAtAnOldAddress(t *testing.T, r *rig) {
	r.found(nil, "a", "b", "c")
	old := r.nodes["c"].addr
	addrs := r.newAddrs()
	r.nodes["c"].stop()
	stranger, err := r.network.Listen(old)
	require.NoError(t, err)
	defer stranger.Close()
	r.restartAt(addrs, map[string]string{"a": "a", "b": "a", "c": "a"})
	r.mapsFollow()
	for _, n := range r.nodes {
		require.NotEqual(t, old, n.transport.Address(n.Map().ByName("c").ID))
	}
}

// A node that cannot be reached where it says is not taken into the map, and its log says what to
// set.
func TestAnUnreachableNodeDoesNotJoin(t *testing.T) { inFakeTime(t, testAnUnreachableNodeDoesNotJoin) }

func testAnUnreachableNodeDoesNotJoin(t *testing.T, r *rig) {
	r.found(nil, "a")
	nowhere := r.newAddrs()["a"]
	b := r.listen("b").start(r.seeds, func(o *Options) { o.Advertise = nowhere })
	r.wait("b says why it is refused", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return slices.ContainsFunc(b.log, func(line string) bool {
			return strings.Contains(line, "join_refused") && strings.Contains(line, "at "+nowhere+": set its FASTPACA_ADVERTISE")
		})
	})
	require.Len(t, r.nodes["a"].Map().Nodes, 1)
	b.stop()
	b.start(r.seeds)
	r.waitReady("b")
}

func TestSomeOf(t *testing.T) {
	list := []int{1, 2, 3, 4}
	require.Equal(t, list, someOf(list, 4, 3))
	require.Equal(t, []int{4, 1}, someOf(list, 2, 7))
	require.Equal(t, []int{1, 2, 3, 4}, list)
}
