package node

import (
	"cmp"

	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/tokenize"
)

// setDefaultPolicy reads FASTPACA_DEFAULT_POLICY.
func setDefaultPolicy(s *settings, v string) (err error) {
	s.defaults.Policy, err = body.ParsePolicy(v)
	return err
}

// baseEstimator counts for stored contexts that have no estimator, and learn none.
const baseEstimator = "tiktoken:gpt-4o"

// setEstimator reads FASTPACA_TOKEN_ESTIMATOR. Without it, contexts learn theirs.
func setEstimator(s *settings, v string) error {
	s.estimator, s.gateway.HasEstimator = cmp.Or(v, baseEstimator), v != ""
	return tokenize.Check(s.estimator)
}

// contextDefaults returns what the operator has chosen for new contexts.
func (s *settings) contextDefaults() store.Defaults {
	chosen := store.Defaults{Policy: &s.defaults.Policy, LearnsEstimator: !s.gateway.HasEstimator}
	if s.defaultBudgetSet {
		chosen.TokenBudget = s.defaults.TokenBudget
	}
	return chosen
}
