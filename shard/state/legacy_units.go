package state

import (
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy"
	"github.com/fastpaca/context-store/shard/state/legacy/message"
)

// cutUnits is runPolicy from RulesUnits on: exchanges and steps leave the window as a whole.
func (m *Machine) cutUnits(ctx *Context, v *ring.View[Ext], w ring.Window, config *Config) ring.Window {
	p := &config.Policy
	switch p.Strategy {
	case LastN:
		return legacy.TrimCount(v, w, p.MessageLimit(), &m.cut)
	case SkipParts:
		return legacy.TrimCount(v, m.strip(ctx, v, w, config), p.MessageLimit(), &m.cut)
	case Budget:
		return legacy.TrimTokens(v, w, v.Ext.Usage.Ours(share(config.TokenBudget, uint64(p.Limit))), &m.cut)
	default:
		return w
	}
}

// strip returns w without the parts that skip_parts removes.
func (m *Machine) strip(ctx *Context, v *ring.View[Ext], w ring.Window, config *Config) ring.Window {
	// Version 3 knows more shapes, so it strips what version 1 has left.
	rules := uint32(RulesUnits)
	if m.rules.Load() >= RulesKeep {
		rules = RulesKeep
	}
	w, seq := legacy.Strip(v, w, m.skip.of(&config.Policy), ctx.clean.through(config, rules), &m.cut)
	ctx.clean = cleanMark{config: config, rules: rules, seq: seq}
	return w
}

// of returns skipsKind for the kinds of a policy.
func (s *skipper) of(p *Policy) legacy.Skips {
	if s.kinds = p.SkipKinds; s.units == nil {
		s.units = s.skipsKind
	}
	return s.units
}

// skipsKind says whether skip_parts removes a part: by the beginning of its type, and whatever the
// type is called if it is a "tool" part or "reasoning".
func (s *skipper) skipsKind(typ []byte, kind message.Kind) bool {
	for _, prefix := range s.kinds {
		switch {
		case typ != nil && jsonscan.HasPrefix(typ, prefix):
			return true
		case prefix == "tool" && (kind == message.KindCall || kind == message.KindResult || kind == message.KindCallResult):
			return true
		case prefix == "reasoning" && kind == message.KindReasoning:
			return true
		}
	}
	return false
}
