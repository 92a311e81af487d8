package store

import (
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/edit"
)

// Amend takes live messages out of the live view, and puts the first messages of Parser in the places of
// others, in one command. It writes nothing unless the context still has the version of View.
func (op *Op) Amend(removed, replaced []uint64) error {
	unchanged := body.Edit{HasIfVersion: true, IfVersion: op.View.Version}
	incarnation := Incarnation(&op.View)
	_, err := op.editExisting(&unchanged, func(p *edit.Plan) error {
		if Incarnation(p.View) != incarnation {
			return ErrNotFound.New("the context was purged during the request")
		}
		if err := op.CheckVersion(unchanged.IfVersion, p.View.Version); err != nil {
			return err
		}
		return p.Amend(removed, replaced)
	})
	return err
}

// PreviewRemoval is Preview for taking live messages out of the live view.
func (op *Op) PreviewRemoval(seqs []uint64) error {
	f := op.newFinder()
	plan := edit.NewPlan(&f.finder, &op.Parser)
	plan.Header.ID = op.ID
	if err := plan.Amend(seqs, nil); err != nil {
		return f.explainPlan(err)
	}
	return op.Preview(op.withGoneTokens(plan.AppendCommand(nil)))
}
