package chart

import (
	"fmt"
	"math"
	"strings"

	"github.com/fastpaca/context-store/bench/report"
)

// Line is one thing that was measured at each X of the chart: its median is drawn solid and its
// 99th percentile dashed.
type Line struct {
	Name     string
	P50, P99 []float64 // one for each X
}

// Panel is one of the plots that stand side by side with the same axes.
type Panel struct {
	Title string // may be empty
	Lines []Line // lines with equal names have equal colours in all panels
}

// Lines is a chart of quantiles over a logarithmic X axis. The last values are written at the ends
// of the lines.
type Lines struct {
	Title  string
	Note   string // smaller, below the title: how the figures came about; may be empty
	XTitle string // with the unit
	YTitle string // with the unit
	LogY   bool   // otherwise the axis is linear and begins at 0
	Time   bool   // the X axis is linear, and there are no dots
	X      []float64
	Panels []Panel // one or two
}

const (
	linesHeight = 260 // of the plots
	panelsGap   = 16
	panelsMost  = 2 // more leave no room for the figures at the ends
	dotRadius   = 3
)

// SVG draws the chart. It fails where the data is not complete, or not positive on a logarithmic
// axis.
func (c *Lines) SVG() ([]byte, error) {
	if err := c.check(); err != nil {
		return nil, fmt.Errorf("chart %q: %w", c.Title, err)
	}
	p := newPicture(c.Title, c.Note)
	colors := map[string]int{}
	var items []legendItem
	for _, panel := range c.Panels {
		for _, l := range panel.Lines {
			if _, known := colors[l.Name]; !known {
				colors[l.Name] = len(items)
				items = append(items, legendItem{name: l.Name, key: keyLine, color: len(items)})
			}
		}
	}
	p.legend(append(items, legendItem{name: "p50", key: keySolid}, legendItem{name: "p99", key: keyDashed}))

	ticks := c.ticks()
	left := margin + widest(ticks) + tickGap
	each := (pictureWidth - margin - left - panelsGap*float64(len(c.Panels)-1)) / float64(len(c.Panels))
	if c.Panels[0].Title != "" || len(c.Panels) > 1 {
		p.y += lineHeight + 4
		for i, panel := range c.Panels {
			p.text(left+float64(i)*(each+panelsGap), p.y, "strong", shorten(panel.Title, each))
		}
	}
	p.y += lineHeight
	p.text(margin, p.y, "dim", c.YTitle)
	top := p.y + lineHeight
	y := scale{from: ticks[0], to: ticks[len(ticks)-1], start: top + linesHeight, end: top, log: c.LogY}
	for i, panel := range c.Panels {
		x := left + float64(i)*(each+panelsGap)
		ends := c.endsWidth(panel)
		plot := area{x: x, y: top, w: each - ends, h: linesHeight}
		for _, v := range ticks {
			p.line("grid", plot.x, y.at(v), plot.x+plot.w, y.at(v))
			if i == 0 {
				p.text(plot.x-tickGap, y.at(v)+textMiddle, "dim end", tickLabel(v))
			}
		}
		c.drawPanel(p, panel, plot, y, colors)
	}
	p.y = top + linesHeight + 2*lineHeight + 4
	p.text((left+pictureWidth-margin)/2, p.y, "dim mid", c.XTitle)
	return p.bytes(c.describe()), nil
}

func (c *Lines) check() error {
	if len(c.X) < 2 || len(c.Panels) == 0 || len(c.Panels) > panelsMost {
		return fmt.Errorf("%d places on the X axis and %d panels: want 2 or more, and 1 to %d", len(c.X), len(c.Panels), panelsMost)
	}
	for i, x := range c.X {
		if x <= 0 || math.IsInf(x, 0) || i > 0 && !(x > c.X[i-1]) {
			return fmt.Errorf("the places on the X axis are %v: want rising numbers above 0", c.X)
		}
	}
	for _, panel := range c.Panels {
		if len(panel.Lines) == 0 {
			return fmt.Errorf("panel %q has no lines", panel.Title)
		}
		for _, l := range panel.Lines {
			if len(l.P50) != len(c.X) || len(l.P99) != len(c.X) {
				return fmt.Errorf("%q has %d and %d values for %d places on the X axis", l.Name, len(l.P50), len(l.P99), len(c.X))
			}
			for i := range c.X {
				if !(l.P50[i] > 0 && l.P50[i] <= l.P99[i]) || math.IsInf(l.P99[i], 0) {
					return fmt.Errorf("%q has %v and %v at %v: want 0 < p50 <= p99", l.Name, l.P50[i], l.P99[i], c.X[i])
				}
			}
		}
	}
	return nil
}

// ticks of the Y axis that hold all values.
func (c *Lines) ticks() []float64 {
	lo, hi := math.Inf(1), 0.0
	for _, panel := range c.Panels {
		for _, l := range panel.Lines {
			for i := range c.X {
				lo, hi = min(lo, l.P50[i]), max(hi, l.P99[i])
			}
		}
	}
	if c.LogY {
		return logTicks(lo, hi)
	}
	return linearTicks(hi)
}

// endsWidth is the room that the figures at the ends of the lines need.
func (c *Lines) endsWidth(panel Panel) float64 {
	last, most := len(c.X)-1, 0.0
	for _, l := range panel.Lines {
		most = max(most, textWidth(plain(l.P50[last])), textWidth(plain(l.P99[last])))
	}
	return most + tickGap + dotRadius
}

func (c *Lines) drawPanel(p *picture, panel Panel, plot area, y scale, colors map[string]int) {
	last := len(c.X) - 1
	x := scale{from: c.X[0], to: c.X[last], start: plot.x + 2*dotRadius, end: plot.x + plot.w - dotRadius, log: !c.Time}
	end := 0.0 // of the name before, so that names never touch
	for _, v := range c.X {
		if half := textWidth(compact(v)) / 2; x.at(v)-half > end {
			p.text(x.at(v), plot.y+plot.h+lineHeight+2, "mid", compact(v))
			end = x.at(v) + half
		}
		p.line("grid", x.at(v), plot.y+plot.h, x.at(v), plot.y+plot.h+4)
	}
	var heights []float64 // of the figures at the ends
	for _, l := range panel.Lines {
		class := color(colors[l.Name])
		for _, q := range []struct {
			values []float64
			style  string
		}{{l.P99, " dashed"}, {l.P50, ""}} {
			points := make([]point, len(c.X))
			for i, v := range q.values {
				points[i] = point{x.at(c.X[i]), y.at(v)}
			}
			p.polyline("s"+class+q.style, points)
			for _, at := range points {
				if !c.Time {
					p.circle("f"+class, at, dotRadius)
				}
			}
			heights = append(heights, y.at(q.values[last]))
		}
	}
	heights = apart(heights, lineHeight-3, plot.y, plot.y+plot.h)
	for i, l := range panel.Lines {
		for j, v := range []float64{l.P99[last], l.P50[last]} {
			p.text(plot.x+plot.w+tickGap, heights[2*i+j]+textMiddle, "f"+color(colors[l.Name]), plain(v))
		}
	}
}

// describe puts all figures into words, for readers who do not see the picture.
func (c *Lines) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s by %s, p50 / p99.", c.YTitle, c.XTitle)
	for _, panel := range c.Panels {
		for _, l := range panel.Lines {
			b.WriteByte(' ')
			if panel.Title != "" {
				b.WriteString(panel.Title + ", ")
			}
			b.WriteString(l.Name + ":")
			for i, x := range c.X {
				if i > 0 {
					b.WriteByte(',')
				}
				fmt.Fprintf(&b, " %s / %s at %s", plain(l.P50[i]), plain(l.P99[i]), compact(x))
			}
			b.WriteByte('.')
		}
	}
	return b.String()
}

func plain(v float64) string { return report.Number(v, "") }
