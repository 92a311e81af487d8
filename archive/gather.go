package archive

import "time"

// batch is what one Flush stores.
type batch struct {
	rows []Row
	runs []run
	sent []Row // given to the Store, which may sort it
	full bool  // there was more than fits
	calm bool  // see keepsUp
}

// run is the rows of one context in a batch: all from its archived_seq on through last.
type run struct {
	id   string
	last uint64
	rows int

	order, acked, gone uint64 // as in candidate
	// whole: when the context was looked at, it had no more.
	whole bool
}

// drop takes a context out of the batch, and says whether it was in it.
func (b *batch) drop(id string) bool {
	at := 0
	for i, r := range b.runs {
		if r.id == id {
			b.rows = append(b.rows[:at], b.rows[at+r.rows:]...)
			b.runs = append(b.runs[:i], b.runs[i+1:]...)
			return true
		}
		at += r.rows
	}
	return false
}

// fronts returns the row in front of each run, as candidates that end with it. The store must have
// it.
func (b *batch) fronts() []candidate {
	list := make([]candidate, 0, len(b.runs))
	for i := range b.runs {
		r := &b.runs[i]
		if front := r.last - uint64(r.rows); front > r.gone {
			list = append(list, candidate{id: r.id, order: r.order, last: front, acked: r.acked})
		}
	}
	return list
}

// halve leaves the second half of the runs out.
func (b *batch) halve() {
	b.runs, b.full = b.runs[:len(b.runs)/2], true
	n := 0
	for _, r := range b.runs {
		n += r.rows
	}
	b.rows = b.rows[:n]
}

// candidate is a context that may get into the batch.
type candidate struct {
	id       string
	order    uint64
	archived uint64 // the batch begins behind it
	last     uint64
	acked    uint64 // archived_seq; above archived where the store has lost rows
	gone     uint64 // rows up to here are neither in the store nor on the nodes; 0: none are known
	idle     bool   // as in Backlog
}

// scanBatches is for how many batches one scan finds candidates at most. A scan looks at every context of the shards that have
// changed, whether it has something to store or not; behind a backlog its cost is shared by as many batches. With the default
// batch, 80,000 candidates are 5 MB.
const scanBatches = 16

// scanShare bounds what scans cost: the next one comes no sooner than this many times as long as the last one took, so that a node
// with a million busy contexts spends a twentieth of a core on them, and flushes somewhat more rows at a time.
const scanShare = 20

// scanPause is how long after a scan the next one should wait. Its bound is for a scan during which the process was frozen.
func (a *Archiver) scanPause() time.Duration { return min(scanShare*a.scanTook, fullScanEvery) }

// scanDue reports whether scanShare allows another scan.
func (a *Archiver) scanDue(now time.Time) bool { return now.Sub(a.scannedAt) >= a.scanPause() }

// calmBatches is the backlog, in full batches, up to which the archive keeps up.
const calmBatches = 2

// keepsUp reports whether the rows of the last scan have time to yield to requests. They may do so
// for half of the interval, and the others follow at full speed.
func (a *Archiver) keepsUp(now time.Time) bool {
	return a.backlog <= uint64(calmBatches*a.cfg.BatchRows) && now.Sub(a.todoAt) < a.cfg.Interval/2 && !a.auditing.resending
}

// candidates are the rest of the last scan, while it is fresh, or those of a new one.
func (a *Archiver) candidates(now time.Time) []candidate {
	if a.auditing.resending && len(a.todo) > 0 {
		return a.todo
	}
	stale := now.Sub(a.todoAt) > max(a.cfg.Interval, a.scanPause())
	if len(a.todo) == 0 || stale {
		a.todo, a.left = a.scan(a.cfg.Now())
		a.todoAt = a.scannedAt
	}
	return a.todo
}

// scan asks the Source what there is to do: the contexts with something to store, in their order, beginning behind the
// last one of the batch before, no more than scanBatches batches can have rows from.
// cut: there are more.
func (a *Archiver) scan(now time.Time) (found []candidate, cut bool) {
	var (
		behind, before []candidate // the cursor
		probe          []candidate // for a retry, if no context in memory waits
		rows, contexts uint64
	)
	stuckIDs := map[string]bool{} // an idle context shows no birth
	for id, until := range a.stuck {
		if now.After(until) {
			delete(a.stuck, id)
		} else {
			stuckIDs[ContextID(id)] = true
		}
	}
	all := now.Sub(a.fullScan) >= fullScanEvery
	if all {
		a.fullScan = now
	}
	tops := newTops(all)
	a.cfg.Source.Scan(all, func(b *Backlog) {
		tops.add(b)
		if b.Last <= b.Archived {
			return
		}
		rows += b.Last - b.Archived
		contexts++
		if len(a.stuck) > 0 {
			if _, stuck := a.stuck[b.Context]; stuck || b.Idle && stuckIDs[b.Context] {
				return
			}
		}
		if b.Idle && a.failed {
			// Each retry would load another batch, and an outage would read the whole store again and again.
			cut = true
			if probe == nil {
				probe = []candidate{candidateOf(b)}
			}
			return
		}
		list := &before
		if b.Order > a.cursor {
			list = &behind
		}
		if len(*list) < scanBatches*a.cfg.BatchRows {
			*list = append(*list, candidateOf(b))
		} else {
			cut = true
		}
	})
	a.backlog = rows
	a.stats.scanned(rows, contexts, len(a.stuck), tops)
	a.scannedAt = a.cfg.Now()
	a.scanTook = a.scannedAt.Sub(now)
	if len(behind)+len(before) == 0 {
		return probe, cut
	}
	return append(behind, before...), cut
}

func candidateOf(b *Backlog) candidate {
	return candidate{id: b.Context, order: b.Order, archived: b.Archived, last: b.Last, acked: b.Archived, idle: b.Idle}
}

// gather fills a batch: of each candidate all that it has, as far as there is room. So every context gets its turn, a
// batch has as many rows of one context as there are, which is what the store and the acknowledgements are cheapest
// with, and one that never ends does not keep the others waiting for more than its batch.
func (a *Archiver) gather(now time.Time) *batch {
	size, used := 0, 0
	todo := a.candidates(now)
	out, most := &batch{calm: a.keepsUp(now)}, a.cfg.BatchBytes
	if out.calm {
		most = a.cfg.CalmBytes
	}
	var again []candidate // had no room for all of their rows
	var loadedShards []uint32
	for _, c := range todo {
		room := Page{Rows: a.cfg.BatchRows - len(out.rows), Bytes: most - size}
		if room.Rows <= 0 || room.Bytes <= 0 {
			break
		}
		used++
		if c.idle {
			loaded, ok := a.cfg.Source.Load(c.id)
			if !ok {
				continue
			}
			c = candidateOf(&loaded)
			loadedShards = append(loadedShards, shardOf(c.order))
		}
		at := len(out.rows)
		out.rows = a.cfg.Source.Read(c.id, c.archived+1, room, out.rows)
		got := out.rows[at:]
		if len(got) == 0 {
			continue
		}
		taken := 0
		for i := range got {
			// A gap would be skipped for ever by the acknowledgement behind it.
			if got[i].Seq != c.archived+1+uint64(i) || got[i].Context != c.id {
				panic("archive: the source gave rows that do not follow archived_seq; this is a bug, please report it")
			}
			size += len(got[i].Message)
			if i == 0 && at > 0 && size > most {
				break // long, and not alone: in the next batch
			}
			taken++
		}
		if taken == 0 {
			used--
			out.rows = out.rows[:at]
			break
		}
		last := c.archived + uint64(taken)
		if last < c.last {
			c.archived = last
			again = append(again, c)
		}
		out.rows = out.rows[:at+taken]
		out.runs = append(out.runs, run{id: c.id, last: last, rows: taken, order: c.order, acked: c.acked, gone: c.gone, whole: last >= c.last})
		a.cursor = c.order
	}
	if len(loadedShards) > 0 {
		a.cfg.OnLoad(loadedShards)
	}
	a.todo = append(todo[used:], again...)
	out.full = len(a.todo) > 0 || a.left
	return out
}
