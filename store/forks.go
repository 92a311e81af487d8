package store

import "github.com/fastpaca/context-store/shard/state"

// Forks returns what is known about the gateway's forks of the id, which no context needs to have.
func (op *Op) Forks() (state.Forks, error) {
	forks, code := op.store.Node.Forks(op.ID)
	if code != state.CodeOK {
		return state.ForksUnknown, ReadOutcome(code)
	}
	return forks, nil
}

// MarkForked makes sure that Forks does not return state.ForksNone for a root that is about to get a
// fork.
func (op *Op) MarkForked() error {
	forks, err := op.Forks()
	if err != nil || forks == state.ForksMarked {
		return err
	}
	_, err = op.Commit(state.EncodeMarkForked(op.Command(), op.ID))
	return err
}
