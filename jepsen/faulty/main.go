// Command faulty is the server on a machine that jepsen/run can break: its disk, its wall clock, and the address that it
// dials from. With the tag planted it has bugs built in, too.
package main

import (
	"bufio"
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"

	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/cmd/fastpaca/node"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"

	breakable "github.com/fastpaca/context-store/jepsen/faults"
	"github.com/fastpaca/context-store/shard"
)

// version is set by the Makefile (-ldflags -X).
var version = "dev"

func main() {
	server := node.Command(node.Build{Version: version, Open: openNode})
	os.Exit(cmdline.Run(cmdline.Root(os.Stdout, os.Stderr, server), os.Args[1:]))
}

// openNode opens the node on the machine that the socket in the environment controls.
func openNode(opt cluster.Options) (*cluster.Node, error) {
	socket := os.Getenv(breakable.SocketVar)
	if socket == "" {
		return cluster.Open(opt)
	}
	m := breakable.NewMachine()
	opt.Shard.FS, opt.Shard.NowMs, opt.Now = m.FS, m.Clock.NowMs, m.Clock.Now
	if source := os.Getenv(breakable.SourceVar); source != "" {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
		opt.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) }
	}
	var opened atomic.Pointer[cluster.Node]
	m.State = func(w io.Writer, ids []string) {
		if n := opened.Load(); n != nil && n.Shard() != nil {
			writeState(w, n.Shard(), ids)
		}
	}
	if err := m.Serve(socket); err != nil {
		return nil, err
	}
	n, err := cluster.Open(opt)
	if err == nil {
		opened.Store(n)
	}
	return n, err
}

// writeState writes a line for each shard that this node has a replica of: its number, the index that is applied, whether the
// replica has stopped, and a hash of those contexts of ids that are in it (configuration, window, and every message that no archive
// has). A shard that changes meanwhile is left out.
func writeState(w io.Writer, n *shard.Node, ids []string) {
	slices.Sort(ids)
	in := map[uint32][]string{}
	for _, id := range ids {
		group := state.Of([]byte(id))
		in[group] = append(in[group], id)
	}
	type replica struct {
		group   uint32
		applied uint64
		stopped bool
	}
	var replicas []replica
	n.Members(func(st *shard.MemberStatus) {
		if st.Group < state.Shards && slices.Contains(slices.Concat(st.Conf.Voters, st.Conf.Learners), st.ID) {
			replicas = append(replicas, replica{st.Group, st.Applied, st.Stopped})
		}
	})
	out := bufio.NewWriter(w)
	defer out.Flush()
	for _, r := range replicas {
		sum := fnv.New64a()
		for _, id := range in[r.group] {
			_, _ = sum.Write(appendReplica([]byte(id), n, id)) // never fails
		}
		if n.Applied(r.group) == r.applied {
			fmt.Fprintf(out, "%d %d %t %016x\n", r.group, r.applied, r.stopped, sum.Sum64())
		}
	}
}

// appendReplica appends what this node's replica holds of a context.
func appendReplica(dst []byte, n *shard.Node, id string) []byte {
	c, code := n.Replica([]byte(id))
	if code != state.CodeOK {
		return fmt.Append(dst, code)
	}
	var v state.View
	c.View(&v)
	dst = v.AppendContext(dst)
	for msg := range ring.Messages(&v.View, v.Stored()) {
		dst = append(dst, msg.JSON...)
	}
	for from := v.Archived + 1; from < v.First; {
		at := from
		var err error
		if dst, from, err = n.AppendHistory(dst, []byte(v.HistoryID()), from, v.First-1, 1<<20); err != nil || from == at {
			return fmt.Appendf(dst, "message %d is not here: %v", at, err)
		}
	}
	if from := max(v.First, v.Archived+1); from <= v.Last {
		dst = v.AppendMessages(dst, from, v.Last)
	}
	return dst
}
