package main

import (
	"fmt"
	"math"

	"github.com/fastpaca/context-store/bench/chart"
	"github.com/fastpaca/context-store/bench/hist"
	"github.com/fastpaca/context-store/bench/report"
)

// publishPeers writes the table and the chart of PERF.md.
func (b *bench) publishPeers(one, three, reads comparison) error {
	picture, err := peersChart(one, three, reads).SVG()
	if err != nil {
		return err
	}
	return b.writeFiles("peers", peersTable(one, three, reads), picture)
}

// besideOurs are the rows of the table, with the part that has their appends. The chart has room
// for bars of all but the last.
func besideOurs(one, three comparison) (names []string, appends []comparison) {
	return []string{nameOurs, nameRedis, nameCluster, nameNATS, nameSingle}, []comparison{one, one, three, three, one}
}

// peersChart has a group for each number of connections that append, and one for reads. The servers
// of one node and of three stand side by side.
func peersChart(one, three, reads comparison) *chart.Bars {
	c := &chart.Bars{
		Title:      "Appends and reads beside Redis Streams and NATS JetStream",
		Note:       fmt.Sprintf("Median of %d rounds; the thin line is the range of all.", len(one.rivals[0].rounds[one.conns[0]])),
		GroupTitle: "connections",
		ValueTitle: "throughput, as a share of what HTTP and the disk allow",
		Mark:       1, MarkName: "floor",
	}
	for _, n := range one.conns {
		c.Groups = append(c.Groups, fmt.Sprintf("append, %d", n))
	}
	c.Groups = append(c.Groups, fmt.Sprintf("last %d messages, %d", windowMessages, reads.conns[0]))
	names, appends := besideOurs(one, three)
	for i, name := range names[:len(names)-1] {
		s := chart.BarSeries{Name: name}
		for _, n := range appends[i].conns {
			s.Values = append(s.Values, barOf(appends[i], name, n))
		}
		s.Values = append(s.Values, barOf(reads, name, reads.conns[0]))
		c.Series = append(c.Series, s)
	}
	return c
}

// barOf is the throughput of a server as a share of the floor's.
func barOf(c comparison, name string, conns int) chart.Range {
	r := c.named(name)
	if r == nil {
		return chart.NotMeasured
	}
	share := scale(ofFloor(c, r, conns), 0.01)
	lo, hi := hist.Spread(share)
	return chart.Range{Mid: hist.Median(share), Lo: lo, Hi: hi}
}

// peersTable is the table of PERF.md. Processor time is that of servers and client for an append
// with 64 connections.
func peersTable(one, three, reads comparison) string {
	last := reads.conns[0]
	head := []string{""}
	floor := []string{"floor, a second"}
	for _, n := range one.conns {
		head = append(head, fmt.Sprintf("append, %d", n))
		floor = append(floor, num(rates(one.rounds("floor", n))))
	}
	head = append(head, fmt.Sprintf("last %d, %d", windowMessages, last), "processor time", "memory")
	cost := func(c comparison, name string) string {
		got := c.rounds(name, readConns)
		return fmt.Sprintf("%s + %s us", num(cpus(got)), num(clientCPUs(got)))
	}
	rows := [][]string{append(floor, num(rates(reads.rounds("floor", last))), cost(one, "floor"), "")}
	names, appends := besideOurs(one, three)
	for i, name := range names {
		row := []string{name}
		for _, n := range appends[i].conns {
			row = append(row, cell(barOf(appends[i], name, n)))
		}
		memory := report.Number(appends[i].named(name).memory, "") + " bytes"
		rows = append(rows, append(row, cell(barOf(reads, name, last)), cost(appends[i], name), memory))
	}
	return report.Markdown(head, rows)
}

func cell(v chart.Range) string {
	if math.IsNaN(v.Mid) {
		return ""
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", v.Mid, v.Lo, v.Hi)
}
