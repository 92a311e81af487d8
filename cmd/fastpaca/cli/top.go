package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/internal/sleep"
	"github.com/urfave/cli/v3"
)

// shortestPause bounds how often top asks.
const shortestPause = 100 * time.Millisecond

func topCommand() *cli.Command {
	return &cli.Command{
		Name: "top", Usage: "show the cluster, live",
		Description: "Ctrl-C exits. If the output is not a terminal, it prints the cluster once.",
		Flags: []cli.Flag{
			&cli.DurationFlag{Name: "every", Value: 2 * time.Second, Usage: "`TIME` between refreshes"},
			&cli.IntFlag{Name: "n", DefaultText: "until Ctrl-C", Validator: notNegative[int], Usage: "`COUNT` of refreshes"},
		},
		Action: action(func(ctx context.Context, c *call) error {
			every, count := c.flags.Duration("every"), c.flags.Int("n")
			if every < shortestPause {
				return cmdline.Usagef("--every must be at least %v", shortestPause)
			}
			if count == 0 && !c.screen.terminal {
				count = 1
			}
			err := c.top(ctx, every, count)
			if ctx.Err() != nil { // Ctrl-C is how it ends
				return nil
			}
			return err
		}),
	}
}

func (c *call) top(ctx context.Context, every time.Duration, count int) error {
	last := reading{}
	for n := 1; ; n++ {
		cluster, err := c.client.Cluster(ctx)
		switch {
		case err != nil && (n == 1 || !c.screen.terminal || ctx.Err() != nil):
			return err
		case err != nil: // it comes back
			c.draw([]string{line(err.Error())})
		case c.json:
			if err := c.printJSON(cluster); err != nil {
				return err
			}
		default:
			now := c.read(ctx)
			c.draw(append([]string{now.since(last), ""}, tableOf(cluster, c.screen.columns)...))
			last = now
		}
		if flushErr := c.out.Flush(); flushErr != nil {
			return flushErr
		}
		if n == count {
			return nil
		}
		if sleep.For(ctx, every) != nil {
			return nil
		}
	}
}

// tableColumns is the width of a row without the name of its node.
const tableColumns = 50

// tableOf is the cluster for a screen. `fastpaca status` has more, in longer lines.
func tableOf(cluster *client.Cluster, columns int) []string {
	names := len("NODE")
	for i := range cluster.Nodes {
		names = max(names, len(cluster.Nodes[i].Name))
	}
	names = min(names, max(columns-tableColumns, 10))
	row := func(name, state string, rest ...any) string {
		return pad(cut(name, names), names) + "  " + pad(cut(state, 16), 16) + fmt.Sprintf("  %8v  %7v  %9v", rest...)
	}
	lines := []string{row("NODE", "STATE", "REPLICAS", "LEADS", "LAG")}
	for i := range cluster.Nodes {
		n := &cluster.Nodes[i]
		state := n.State
		if !n.Alive && state != "removed" {
			state += ", down"
		} else if n.Unfit != "" {
			state += ", unfit"
		}
		lines = append(lines, row(n.Name, state, n.Replicas, n.Leading, n.Lag))
	}
	s := &cluster.Shards
	return append(lines, "", fmt.Sprintf("%d shards, %d with a leader, %d moving", s.Count, s.WithLeader, s.Moving))
}

// draw prints lines, in a terminal over those before.
func (c *call) draw(lines []string) {
	if !c.screen.terminal {
		fmt.Fprintln(c.out, strings.Join(lines, "\n"))
		return
	}
	if c.screen.rows > 1 && len(lines) >= c.screen.rows {
		lines = append(lines[:c.screen.rows-2], "...")
	}
	// \x1b[H goes to the top, \x1b[K clears the rest of a line, and \x1b[J that of the screen.
	c.out.WriteString("\x1b[H")
	for _, l := range lines {
		fmt.Fprintf(c.out, "%s\x1b[K\n", cut(l, c.screen.columns))
	}
	c.out.WriteString("\x1b[J")
}

// reading is a look at the counters of the node that answers.
type reading struct {
	at      time.Time
	appends float64
	ok      bool
}

func (c *call) read(ctx context.Context) reading {
	var text []byte
	if c.client.Do(ctx, client.Request{Path: "/metrics"}, &text) != nil {
		return reading{} // a proxy may hide the metrics
	}
	r := reading{at: time.Now()}
	for l := range strings.SplitSeq(string(text), "\n") {
		if !strings.HasPrefix(l, "fastpaca_messages_append_total") {
			continue
		}
		if n, err := strconv.ParseFloat(l[strings.LastIndexByte(l, ' ')+1:], 64); err == nil {
			r.appends, r.ok = r.appends+n, true
		}
	}
	return r
}

// since says how much was appended after an earlier look.
func (r reading) since(last reading) string {
	switch {
	case !r.ok:
		return "appends      unknown: the node does not expose its metrics"
	case !last.ok || r.appends < last.appends: // the first look, or the node has restarted
		return fmt.Sprintf("appends      %.0f since the node started", r.appends)
	}
	return fmt.Sprintf("appends      %.0f per second on the queried node", (r.appends-last.appends)/r.at.Sub(last.at).Seconds())
}
