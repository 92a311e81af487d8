package cli

import (
	"context"
	"slices"

	"github.com/fastpaca/context-store/client"
	"github.com/urfave/cli/v3"
)

// LangGraph's savers write several records, such as checkpoints, for each message of a thread. They
// are packed for programs, so `show` and `tail` leave them out of their text.

const (
	langGraphRole = "langgraph"
	// recordRunsMax bounds the runs of hidden records whose removal `tail -f` keeps quiet about.
	// A saver removes each run with its next write.
	recordRunsMax = 64
)

func allFlag() cli.Flag {
	return &cli.BoolFlag{Name: "all", Usage: "also print LangGraph's records, as --output json does"}
}

// recordFilter hides records. Its zero value hides nothing.
type recordFilter struct {
	hides bool
	runs  [][2]int64 // the newest seqs that it has hidden
}

// pass returns each without the records.
func (f *recordFilter) pass(each func(client.Message) error) func(client.Message) error {
	return func(m client.Message) error {
		if !f.hides || m.Role != langGraphRole {
			return each(m)
		}
		if n := len(f.runs); n > 0 && f.runs[n-1][1]+1 == m.Seq {
			f.runs[n-1][1] = m.Seq
			return nil
		}
		if len(f.runs) == recordRunsMax {
			f.runs = slices.Delete(f.runs, 0, 1)
		}
		f.runs = append(f.runs, [2]int64{m.Seq, m.Seq})
		return nil
	}
}

// hasHidden reports whether all messages of a range were hidden.
func (f *recordFilter) hasHidden(from, to int64) bool {
	return slices.ContainsFunc(f.runs, func(r [2]int64) bool { return r[0] <= from && to <= r[1] })
}

// logEnd is the end of a log, in which some entries may be hidden.
type logEnd struct {
	shown, hidden int64
	more          bool // there are older entries
}

// findEnd returns the shortest end of a log that has count messages to show. It takes in the
// records before the first of them, so that `more` is false if nothing else is left.
func (f *recordFilter) findEnd(ctx context.Context, chat *client.Conversation, last, count int64) (logEnd, error) {
	if !f.hides {
		return logEnd{shown: min(count, last), more: last > count}, nil
	}
	var end logEnd
	size := min(count, historyPage-1) + 1
	for to := last; to > 0; size = min(2*size, historyPage) {
		from := max(to-size+1, 1)
		records, err := recordsIn(ctx, chat, from, to)
		if err != nil {
			return end, err
		}
		for ; to >= from; to-- {
			switch {
			case records[to]:
				end.hidden++
			case end.shown == count:
				end.more = true
				return end, nil
			default:
				end.shown++
			}
		}
	}
	return end, nil
}

// recordsIn returns the seqs of the records in a range of the log.
func recordsIn(ctx context.Context, chat *client.Conversation, from, to int64) (map[int64]bool, error) {
	records := map[int64]bool{}
	for m, err := range chat.Messages(ctx, &client.HistoryOptions{Log: true, From: from, PageSize: int(to - from + 1)}) {
		if err != nil {
			return nil, err
		}
		if m.Role == langGraphRole {
			records[m.Seq] = true
		}
		if m.Seq >= to {
			break
		}
	}
	return records, nil
}
