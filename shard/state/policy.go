package state

import (
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy"
)

// runPolicy returns what an append that lifted the window above its trigger leaves of it. It is a function
// of the window, the log and the configuration: the clean mark only saves work.
func (m *Machine) runPolicy(ctx *Context, v *ring.View[Ext], w ring.Window, config *Config) ring.Window {
	p := &config.Policy
	if m.rules.Load() >= RulesUnits {
		return m.cutUnits(ctx, v, w, config)
	}
	switch p.Strategy {
	case LastN:
		return legacy.CutNewest(v, w, limitOf(p))
	case SkipParts:
		w = m.skip.skipParts(v, w, p.SkipKinds, ctx.clean.through(config, RulesFirst))
		ctx.clean = cleanMark{config: config, seq: v.Last}
		return legacy.CutNewest(v, w, limitOf(p))
	default:
		return w
	}
}

func limitOf(p *Policy) int { return int(min(uint64(p.Limit), 1<<31-1)) }
