package sim

import (
	"cmp"
	"fmt"
	"slices"
)

const (
	// timeToYield is how long a node with a bad link may keep its leaderships.
	timeToYield = 30 * second
	// timeToRecover allows for the quiet periods of all relapses that fit into a run.
	timeToRecover = 300 * second
)

// sickenLinks slows all links of a machine, or slows or breaks its link to one other. It returns
// the machines that are then unfit to lead.
func (w *World) sickenLinks(among []*machine) []*machine {
	n, order := w.net, w.rng.Perm(len(among))
	a, b := among[order[0]], among[order[1]]
	delay := w.between(50*millisecond, 150*millisecond)
	w.count.Sickened++
	switch w.rng.IntN(3) {
	case 0:
		w.trace("the links of %s are slow", a)
		for _, m := range w.machines {
			n.slow[n.link(a, m)], n.slow[n.link(m, a)] = delay, delay
		}
		return []*machine{a}
	case 1:
		w.trace("the link between %s and %s is slow", a, b)
		n.slow[n.link(a, b)], n.slow[n.link(b, a)] = delay, delay
	default:
		w.trace("the link between %s and %s breaks", a, b)
		n.cut[n.link(a, b)], n.cut[n.link(b, a)] = true, true
	}
	return []*machine{a, b}
}

// disturbLinks is that fault for some time, in the middle of the others.
func (w *World) disturbLinks() {
	w.sickenLinks(w.machines)
	w.after(w.between(second, 15*second), w.net.heal)
}

// checkSickLinks requires that all nodes of a healed cluster become fit. One bad link must then
// move the leaders away from the nodes that it affects, and leave every node ready.
func (w *World) checkSickLinks() {
	for _, m := range w.machines {
		m.clockOff = 0
	}
	w.run(w.now + 15*second) // until the last fault has been healed a second time
	w.await(timeToRecover, func() string { return w.misjudged(nil) })
	if w.failed == nil {
		sick := w.sickenLinks(w.members())
		w.await(timeToYield, func() string { return w.misjudged(sick) })
	}
}

// misjudged says what differs from a ready cluster in which exactly the sick nodes are unfit, and
// lead nothing.
func (w *World) misjudged(sick []*machine) string {
	if why := cmp.Or(w.notReady(), w.notLed()); why != "" {
		return why
	}
	for _, m := range w.members() {
		isSick := slices.Contains(sick, m)
		if m.shell.view.IsFit(m.id) == isSick || w.newest != nil && !w.newest.Active(m.id) {
			return fmt.Sprintf("%s is draining, or its verdict is %+v while %v are sick", m, m.shell.view.Of(m.id), sick)
		}
		for _, g := range w.groups {
			if isSick && m.node.Leads(g.id) {
				return fmt.Sprintf("%s is unfit and leads %s", m, g)
			}
		}
	}
	return ""
}
