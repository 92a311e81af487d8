package state

import (
	"encoding/binary"

	"github.com/fastpaca/context-store/internal/wire"
)

// Defaults are the settings of a new context whose creator names none. They are a node's
// configuration, so they travel in each command that may create a context: replicas must not
// differ because their variables do. From RulesKeep on.
//
// With flagDefaults a put or an append ends with:
//
//	budget u64 | policy as in a put | length of both u32
type Defaults struct {
	TokenBudget uint64 // > 0
	Policy      Policy
}

// BuiltIn reports whether d is what contexts get without it.
func (d *Defaults) BuiltIn() bool {
	policy := DefaultPolicy()
	return d.TokenBudget == DefaultTokenBudget && d.Policy.equal(&policy)
}

// AppendTo adds d to cmd, a complete put or an append that may create its context.
func (d *Defaults) AppendTo(cmd []byte) []byte {
	addFlag(cmd, flagDefaults)
	end := len(cmd)
	cmd = appendPolicy(binary.LittleEndian.AppendUint64(cmd, d.TokenBudget), &d.Policy)
	return binary.LittleEndian.AppendUint32(cmd, uint32(len(cmd)-end))
}

// decodeDefaults reads the defaults at the end of a command's body, and returns the rest.
func (c *command) decodeDefaults(b []byte) ([]byte, error) {
	end := len(b) - 4
	if end < 0 || uint64(binary.LittleEndian.Uint32(b[end:])) > uint64(end) {
		return nil, errTruncated
	}
	at := end - int(binary.LittleEndian.Uint32(b[end:]))
	r := wire.Reader{Rest: b[at:end]}
	c.defaults.TokenBudget = r.U64()
	if !c.defaults.Policy.decode(&r) || r.Bad || len(r.Rest) > 0 || c.defaults.TokenBudget == 0 {
		return nil, errValue
	}
	return b[:at], nil
}

// newConfig returns the configuration of a context that the command at hand creates, before the
// command's own settings.
func (m *Machine) newConfig() *Config {
	c := defaultConfig()
	if d := &m.cmd.defaults; m.cmd.has&flagDefaults != 0 {
		c.TokenBudget, c.Policy = d.TokenBudget, d.Policy.clone()
	}
	return c
}
