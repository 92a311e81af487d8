package node

import (
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
)

// setDefaultPolicy reads FASTPACA_DEFAULT_POLICY.
func setDefaultPolicy(s *settings, v string) (err error) {
	s.defaults.Policy, err = body.ParsePolicy(v)
	return err
}

// contextDefaults returns the settings of new contexts, or nil if they are the built-in ones.
func (s *settings) contextDefaults() *state.Defaults {
	if s.defaults.BuiltIn() {
		return nil
	}
	return &s.defaults
}
