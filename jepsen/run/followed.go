package main

import (
	"bufio"
	"fmt"
	"strings"
)

// followed counts the reads that nodes have answered from replicas that follow, since each node
// started last.
func (c *cluster) followed() int { return c.metric(`fastpaca_http_followed_total{result="answered"}`) }

// metric returns the sum of a series over the nodes that are up.
func (c *cluster) metric(series string) (sum int) {
	for _, n := range c.nodes {
		resp, err := n.http.Get(n.url("/metrics"))
		if err != nil {
			continue
		}
		for s := bufio.NewScanner(resp.Body); s.Scan(); {
			var count int
			if value, ok := strings.CutPrefix(s.Text(), series+" "); ok {
				if _, err := fmt.Sscan(value, &count); err == nil {
					sum += count
				}
			}
		}
		resp.Body.Close()
	}
	return sum
}
