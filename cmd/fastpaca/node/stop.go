package node

import (
	"context"
	"slices"
	"time"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/httpd"
	"github.com/fastpaca/context-store/internal/ops"
)

// The defaults of FASTPACA_SHUTDOWN_TIMEOUT_MS. The files in deploy/ allow the longer one.
const (
	// requestsWait is for requests and streams, and for the replies of a single node, which nothing
	// replaces while it stops.
	requestsWait = 15 * time.Second
	// repliesWait is for the replies of a cluster node.
	repliesWait = 5 * time.Minute
)

func setShutdownWait(s *settings, value string) error {
	if value == "" {
		s.shutdownWait, s.repliesWait = requestsWait, repliesWait
		return nil
	}
	return msSetting(func(s *settings, d time.Duration) { s.shutdownWait, s.repliesWait = d, d }, 0, 600_000)(s, value)
}

// stop makes the node not ready, and serves on for FASTPACA_SHUTDOWN_DELAY_MS. Only then does the
// timeout begin, within which it hands over its leaderships and finishes its replies and requests.
func stop(cfg *settings, srv *httpd.Server, node *cluster.Node, say ops.LogFunc) {
	srv.Leave()
	if cfg.shutdownDelay > 0 {
		say(ops.LevelInfo, "leaving", "no longer ready; still serving until load balancers have noticed",
			"delay", cfg.shutdownDelay)
		time.Sleep(cfg.shutdownDelay)
	}
	inCluster, timeout := hasOtherNodes(node), cfg.shutdownWait
	if inCluster {
		timeout = cfg.repliesWait
	}
	say(ops.LevelInfo, "stopping", "transferring leadership, then finishing requests in flight", "timeout", timeout)
	whole, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	limitShutdown(whole, node)

	// The hand-over leaves time for clients.
	half, cancelHalf := context.WithTimeout(whole, cfg.shutdownWait/2)
	defer cancelHalf()
	node.HandOver(half)
	if inCluster {
		srv.FinishReplies(whole)
	}
	// A stalled upload must not keep the node for as long as a reply may.
	rest, cancelRest := context.WithTimeout(whole, cfg.shutdownWait)
	defer cancelRest()
	limitShutdown(rest, node)
	if err := srv.Shutdown(rest); err != nil {
		say(ops.LevelWarn, "shutdown_incomplete", "connections were cut", "error", err.Error())
	}
}

// limitShutdown keeps a slow disk from holding up the exit beyond the deadline of ctx.
func limitShutdown(ctx context.Context, node *cluster.Node) {
	deadline, _ := ctx.Deadline()
	if store := node.Shard(); store != nil {
		store.LimitShutdown(time.Until(deadline))
	}
}

// hasOtherNodes reports whether clients have another node to turn to.
func hasOtherNodes(node *cluster.Node) bool {
	m := node.Map()
	return m != nil && slices.ContainsFunc(m.Nodes, func(n place.Node) bool { return n.Name != node.Name() && m.Active(n.ID) })
}
