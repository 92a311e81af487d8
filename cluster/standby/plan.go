package standby

import (
	"cmp"
	"slices"
	"time"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/cluster"
)

// Step is one thing that a promotion would do.
type Step struct {
	// Action is purge, purge_messages or purge_summary; create; adopt; or update, of the metadata,
	// the soft deletion or the TTL.
	Action   string    `json:"action"`
	Context  string    `json:"context_id"`
	Messages uint64    `json:"messages,omitempty"`
	Purge    string    `json:"purge_id,omitempty"` // for Options.SkipPurges
	PurgedAt time.Time `json:"purged_at,omitzero"`
}

// stepsMax bounds Report.Steps, which has to fit one message between nodes.
const stepsMax = 20_000

// plan lists what catchUp would do, and changes nothing. Purges come first, so that other steps do
// not crowd them out.
func (p *promotion) plan() error {
	if err := p.archive.look(p.ctx); err != nil {
		return err
	}
	mark, _, err := p.archive.readMark(p.ctx, p.node)
	if err != nil {
		return err
	}
	if err := p.readJournal(mark); err != nil {
		return err
	}
	for _, step := range []func() error{
		func() error { return p.eachPurged(p.planPurges) },
		func() error { return p.eachRow(p.planRow) },
		func() error { return p.eachListed(p.planMessages) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	slices.SortFunc(p.steps, func(a, b Step) int {
		return cmp.Or(b.PurgedAt.Compare(a.PurgedAt), cmp.Compare(a.Context, b.Context), cmp.Compare(a.Action, b.Action))
	})
	p.report.Steps = p.steps
	return nil
}

func (p *promotion) note(steps ...Step) {
	p.mu.Lock()
	defer p.mu.Unlock()
	room := min(len(steps), stepsMax-len(p.steps))
	p.steps = append(p.steps, steps[:room]...)
	p.report.OmittedSteps += uint64(len(steps) - room)
}

func (p *promotion) planPurges(id string, records journal) error {
	own, err := lookup(p.node, id)
	if err != nil {
		return err
	}
	var steps []Step
	for _, r := range records {
		lost, err := p.lostPurge(id, &own, &r)
		if err != nil {
			return err
		}
		step := Step{Context: id, Purge: r.ID(), PurgedAt: time.UnixMilli(r.PurgedMs).UTC()}
		switch {
		case lost.whole:
			step.Action, step.Messages = "purge", own.Last
		case len(lost.seqs) > 0:
			step.Action = "purge_messages"
			for _, span := range lost.seqs {
				step.Messages += span.To - span.From + 1
			}
		case lost.inSummary != nil:
			step.Action = "purge_summary"
		default:
			continue
		}
		// Each leader that carried out a purge has recorded it.
		if !slices.Contains(steps, step) {
			steps = append(steps, step)
		}
	}
	p.note(steps...)
	return nil
}

// survives reports whether a context is still there after the purges.
func (p *promotion) survives(id string, own *cluster.Found) bool {
	return own.Exists && !slices.ContainsFunc(p.purgesOf(id), func(r archive.PurgeRecord) bool { return purgesWhole(own, &r) })
}

func (p *promotion) planRow(row *archive.ContextRow, own *cluster.Found) error {
	survives := p.survives(row.ID, own)
	want, err := p.lostAttributes(row, own)
	if err != nil {
		return err
	}
	switch {
	case survives && want.differs(own):
		p.note(Step{Action: "update", Context: row.ID})
	case !survives && row.LastSeq == 0 && !p.purgedSince(row, own): // planMessages has the others
		p.note(Step{Action: "create", Context: row.ID})
	}
	return nil
}

func (p *promotion) planMessages(c *archive.Listed) error {
	id := archive.ContextID(c.Name)
	own, err := lookup(p.node, id)
	if err != nil {
		return err
	}
	own.Exists = p.survives(id, &own)
	fate, _, err := p.fateOf(c, &own)
	switch {
	case err != nil || fate == dropRows:
		return err
	case fate == replaceOwn:
		p.note(Step{Action: "purge", Context: id, Messages: own.Last}, Step{Action: "create", Context: id, Messages: c.Last})
	case !own.Exists:
		p.note(Step{Action: "create", Context: id, Messages: c.Last})
	default:
		return p.planMerge(c, id, &own, fate)
	}
	return nil
}

func (p *promotion) planMerge(c *archive.Listed, id string, own *cluster.Found, fate fate) error {
	from, err := p.divergence(c, id, own, fate)
	if err != nil {
		return err
	}
	if from != 0 {
		p.note(Step{Action: "create", Context: recoveredID(id, p.node.Recovery().FencedMs), Messages: c.Last + 1 - from})
	} else if c.Last > own.Last {
		p.note(Step{Action: "adopt", Context: id, Messages: c.Last - own.Last})
	}
	return nil
}
