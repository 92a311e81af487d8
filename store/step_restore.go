package store

import (
	"errors"
	"fmt"
	"math"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/run"
)

// A client that knows no steps undoes a failed regeneration like this: it notes the seqs of the live
// view, later reads those messages from the log, and sends them in a rewrite, and in appends if they
// are large. Of a run it thus sends only the last step, and the server adds the others. A client that
// sends several steps has chosen them.

// maxCopied and maxCopiedBytes bound the stored messages that one command writes again.
const (
	maxCopied      = 500
	maxCopiedBytes = 4 << 20
)

// errMayLackSteps sends an append to appendRuns, which may wait for the history.
var errMayLackSteps = errors.New("store: the append may restore a run")

// appendRuns is Append for a batch with steps that were read from the log.
func (op *Op) appendRuns(w Write) (*state.Result, error) {
	result, rest, err := op.appendFirstBatch(w, math.MaxUint64)
	if err == nil && result.Deduplicated {
		// The runs that the first attempt has begun are live by now, but may be incomplete.
		result, rest, err = op.appendFirstBatch(w, result.FirstSeq)
	}
	if err != nil {
		return result, err
	}
	return result, op.appendBatches(result, rest)
}

// appendFirstBatch appends the first batch of completeRuns, and returns the others.
func (op *Op) appendFirstBatch(w Write, keptBelow uint64) (_ *state.Result, rest [][][]byte, _ error) {
	batches, err := op.completeRuns(w.Body, keptBelow)
	if err != nil {
		return nil, nil, err
	}
	w.sent = w.Body
	if batches != nil {
		w.Body = jsonscan.ParseFields(w.Body).With("messages", jsonscan.AppendList(nil, batches[0])).Encode()
		rest = batches[1:]
	}
	result, err := op.Append(w)
	return result, rest, err
}

// completeRuns returns the messages of a write with the missing steps of its runs, in batches that
// fit into a command. It returns nil if no step is missing. A run with a live step below the seq
// keptBelow lacks none: its client restores it in several requests.
func (op *Op) completeRuns(body []byte, keptBelow uint64) (batches [][][]byte, err error) {
	if !run.MayHaveSteps(body) {
		return nil, nil
	}
	f, err := op.OpenFinder()
	if errors.Is(err, ErrNotFound) {
		return nil, nil // the write may create the context
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	sent := jsonscan.List(jsonscan.ParseFields(body).Get("messages"))
	var all [][]byte
	stepsByID := map[string]int{}
	for _, message := range sent {
		mark, _ := run.MarkOf(message)
		stepsByID[mark.ID]++
	}
	added := 0
	for _, message := range sent {
		mark, _ := run.MarkOf(message)
		if mark.Step > 0 && stepsByID[mark.ID] == 1 && jsonscan.Lookup(message, "seq") != nil {
			earlier, err := f.finder.StepsBefore(mark, keptBelow)
			if err != nil {
				return nil, f.explainPlan(err)
			}
			for _, step := range earlier {
				added += len(step)
			}
			all = append(all, earlier...)
		}
		if added > run.MaxBytes {
			return nil, ErrTooLarge.New("the replies that this request restores are too large, and nothing was written; restore one at a time")
		}
		all = append(all, message)
	}
	if added == 0 {
		return nil, nil
	}
	return inBatches(all), nil
}

func inBatches(messages [][]byte) (batches [][][]byte) {
	first, size := 0, 0
	for i, message := range messages {
		full := i-first == maxCopied || size+len(message) > maxCopiedBytes
		if full && i > first {
			batches = append(batches, messages[first:i])
			first, size = i, 0
		}
		size += len(message)
	}
	return append(batches, messages[first:])
}

// appendBatches appends the rest of a write, and updates the result of its first batch. If it has an
// idempotency key, its retry completes what an earlier attempt has left.
func (op *Op) appendBatches(first *state.Result, batches [][][]byte) error {
	other := op.store.NewOp() // first refers to the memory of op
	defer other.Reset()
	other.ID = op.ID
	for i, batch := range batches {
		w := Write{Body: batchOf(batch)}
		w.sent = w.Body // it lacks no step
		if op.write.Key != nil {
			w.Key = fmt.Appendf(nil, "%s\n%d", op.write.Key, i)
		}
		result, err := other.Append(w)
		// The retry has read the copies that the first attempt made, which have other seqs.
		if errors.Is(err, ErrKeyReused) {
			continue
		}
		if err != nil {
			return err
		}
		first.Version = result.Version
	}
	return nil
}
