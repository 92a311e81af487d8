package standby

import (
	"errors"
	"slices"
	"time"

	"github.com/fastpaca/context-store/archive"
)

// Options are the body of POST /v1/cluster/promotion.
type Options struct {
	DryRun bool `json:"dry_run,omitempty"`
	// SkipPurges are the Step.Purge of purges that were mistakes.
	SkipPurges []string `json:"skip_purges,omitempty"`
	// SkipFrom and SkipTo are the first and the last moment of a period whose purges of whole
	// contexts were mistakes.
	SkipFrom time.Time `json:"skip_purges_from,omitzero"`
	SkipTo   time.Time `json:"skip_purges_to,omitzero"`
}

// periodWarning is Report.Warning for a period. The journal does not say why a context was purged.
const periodWarning = "contexts that users erased in the skipped period come back too: repeat those erasures after the promotion"

// Check reports what is wrong with the period.
func (o *Options) Check() error {
	if o.SkipFrom.IsZero() != o.SkipTo.IsZero() {
		return errors.New("give both ends of the period of purges to skip")
	}
	if o.SkipFrom.UnixMilli() > o.lastMs() {
		return errors.New("the period of purges to skip ends before it begins: swap the two times")
	}
	return nil
}

func (o *Options) hasPeriod() bool { return !o.SkipFrom.IsZero() }

// lastMs returns the end of the period. A time without a fraction stands for its whole second,
// because the command prints a purge at 09:30:05.412 as 09:30:05.
func (o *Options) lastMs() int64 {
	if o.SkipTo.Nanosecond() == 0 {
		return o.SkipTo.Add(time.Second).UnixMilli() - 1
	}
	return o.SkipTo.UnixMilli()
}

// inPeriod reports whether the period skips a purge.
func (o *Options) inPeriod(r *archive.PurgeRecord) bool {
	return o.hasPeriod() && r.Whole() && o.SkipFrom.UnixMilli() <= r.PurgedMs && r.PurgedMs <= o.lastMs()
}

func (o *Options) skipped() map[string]bool {
	ids := map[string]bool{}
	for _, id := range o.SkipPurges {
		ids[id] = true
	}
	return ids
}

func (o *Options) equal(other *Options) bool {
	samePeriod := o.SkipFrom.Equal(other.SkipFrom) && o.SkipTo.Equal(other.SkipTo)
	return samePeriod && o.DryRun == other.DryRun && slices.Equal(o.SkipPurges, other.SkipPurges)
}
