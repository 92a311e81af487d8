package conformance

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/ring"
)

// Born returns the name of a context with a birth (archive.Birth).
func Born(id string, born uint64) string {
	return id + "\x00" + string(binary.BigEndian.AppendUint64(nil, born))
}

// RunPurges runs the tests of an archive.Purger. Where Place.Open gives none, they fail.
func RunPurges(t *testing.T, newPlace func(t *testing.T) *Place) {
	t.Run("Purge", func(t *testing.T) { purge(t, newPlace(t)) })
	t.Run("Batch", func(t *testing.T) { purgeBatch(t, newPlace(t)) })
	t.Run("OldRowsComeBack", func(t *testing.T) { oldRowsComeBack(t, newPlace(t)) })
	t.Run("LatePurge", func(t *testing.T) { latePurge(t, newPlace(t)) })
	t.Run("ListResumes", func(t *testing.T) { listResumes(t, newPlace(t)) })
	t.Run("Erase", func(t *testing.T) { erase(t, newPlace(t)) })
	t.Run("BadNetwork", func(t *testing.T) { purgeThroughBadNetwork(t, newPlace(t)) })
}

func named(name string, rows []archive.Row) []archive.Row {
	for i := range rows {
		rows[i].Context = name
	}
	return rows
}

// purge: all rows of a context go, however many, and no others.
func purge(t *testing.T, p *Place) {
	s := p.Open().(archive.Purger)
	put(t, s, rows("a", 1, 12000), 12000)
	put(t, s, append(rows("a ", 1, 5), rows("A", 1, 5)...), 10)
	for range 2 {
		if err := s.PurgeAll(ctx(t), archive.ContextPurge("a", 7)); err != nil {
			t.Fatal(err)
		}
		wantRows(t, p.Open(), "a", 1, 99999, whole, nil)
	}
	wantRows(t, s, "a ", 1, 99, whole, rows("a ", 1, 5))
	wantRows(t, s, "A", 1, 99, whole, rows("A", 1, 5))
}

// purgeBatch mixes both kinds of purges, with several for one id. It has more rows and ids than one
// statement takes, and ids that mean something in JSON or in the text of an array.
func purgeBatch(t *testing.T, p *Place) {
	s := p.Open().(archive.Purger)
	const last = 1300
	gone := []string{"a,b", "NULL", ` {"a\`, Born("earlier", 4)}
	kept := []string{"a", "b", Born("later", 4)}
	var all []archive.Row
	for _, name := range slices.Concat(gone, kept) {
		all = append(all, named(name, rows("text", 1, last))...)
	}
	purges := []archive.Purge{
		archive.ContextPurge("a,b", 1), archive.ContextPurge("NULL", 5), archive.ContextPurge(` {"a\`, 6),
		archive.ContextPurge("earlier", 7), archive.ContextPurge("earlier", 2), archive.ContextPurge("later", 3),
		archive.MessagePurge("NULL", []ring.Range{{From: 1, To: 1}}),
		archive.MessagePurge("later", []ring.Range{{From: 1, To: 1}}), // of a predecessor
	}
	for _, name := range kept {
		purges = append(purges, archive.MessagePurge(name, []ring.Range{{From: 9, To: 9}}))
		purges = append(purges, archive.MessagePurge(name, []ring.Range{{From: 3, To: 3}}))
	}
	for i := range 1000 {
		id := fmt.Sprint("short", i)
		all = append(all, Row(id, 1))
		purges = append(purges, archive.ContextPurge(id, 7))
	}
	Put(t, s, all)
	if err := s.PurgeAll(ctx(t), purges...); err != nil {
		t.Fatal(err)
	}
	for _, name := range kept {
		want := named(name, rows("text", 1, last))
		want[2], want[8] = archive.Erased(want[2]), archive.Erased(want[8])
		wantRows(t, s, name, 1, last, whole, want)
	}
	err := s.(archive.Recoverable).List(ctx(t), "", func(c *archive.Listed) error {
		if !slices.Contains(kept, c.Name) {
			return fmt.Errorf("%q is still there", c.Name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// listResumes: after any name, List continues with exactly the rest.
func listResumes(t *testing.T, p *Place) {
	s := p.Open().(archive.Recoverable)
	var stored []archive.Row
	for i := range 6 {
		stored = append(stored, Row(fmt.Sprint("a", i), 1), Row(Born(fmt.Sprint("B", i), 9), 1))
	}
	Put(t, s, stored)
	list := func(after string) (names []string) {
		err := s.List(ctx(t), after, func(c *archive.Listed) error {
			names = append(names, c.Name)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return names
	}
	all := list("")
	if len(all) != len(stored) {
		t.Fatalf("listed %q", all)
	}
	for i, name := range all {
		rest := list(name)
		if !slices.Equal(rest, all[i+1:]) {
			t.Errorf("after %q: %q, want %q", name, rest, all[i+1:])
		}
	}
}

// oldRowsComeBack: the store has rows of a purged context again, as after the restore of a backup.
// The new context with its id neither gets nor counts them, and stores its own over them.
func oldRowsComeBack(t *testing.T, p *Place) {
	s, other := p.Open(), p.Open()
	mine := Born("a", 9)
	put(t, s, append(rows("a", 1, 20), rows("b", 1, 5)...), 25)
	for _, s := range []archive.Store{s, other} {
		wantRows(t, s, mine, 1, 99, whole, nil)
		tips := []archive.Tip{{Context: mine, Seq: 10}, {Context: "b", Seq: 10}}
		if err := s.Newest(ctx(t), tips); err != nil || tips[0].Seq != 0 || tips[1].Seq != 5 {
			t.Fatal(tips, err)
		}
	}
	if _, err := s.Put(ctx(t), named(mine, rows("a", 11, 12)), archive.Tip{Context: mine, Seq: 10}); !errors.Is(err, archive.ErrLost) {
		t.Fatal(err)
	}
	fresh := named(mine, rows("a", 1, 10))
	fresh[3].Message = withFields("a", 4, `"role":"user","parts":[{"type":"other"}]`).Message
	put(t, s, append(rows("b", 6, 7), fresh...), 12)
	put(t, other, fresh, 0)
	wantRows(t, other, mine, 1, 99, whole, fresh)
	wantRows(t, other, "b", 1, 99, whole, rows("b", 1, 7))

	// One that was born before is a conflict.
	var c *archive.ConflictError
	if _, err := other.Put(ctx(t), named(Born("a", 8), rows("a", 11, 12))); !errors.As(err, &c) || c.Context != Born("a", 8) {
		t.Fatal(err)
	}
	changed := named(mine, rows("a", 4, 4))
	if _, err := other.Put(ctx(t), changed); !errors.As(err, &c) || c.Context != mine || c.Seq != 4 {
		t.Fatal(err)
	}
}

// latePurge: a node that has not heard that a purge was done deletes nothing of the next context.
func latePurge(t *testing.T, p *Place) {
	s := p.Open().(archive.Purger)
	mine := Born("a", 9)
	put(t, s, named(mine, rows("a", 1, 10)), 10)
	if err := s.PurgeAll(ctx(t), archive.ContextPurge("a", 7)); err != nil {
		t.Fatal(err)
	}
	wantRows(t, s, mine, 1, 99, whole, named(mine, rows("a", 1, 10)))
	if err := s.PurgeAll(ctx(t), archive.ContextPurge("a", 12)); err != nil {
		t.Fatal(err)
	}
	wantRows(t, s, mine, 1, 99, whole, nil)
}

// erase: the erased form of single messages stays, whichever node asks, and however often. Rows
// that are not there do not come, and those of a newer context with the same id stay as they are.
func erase(t *testing.T, p *Place) {
	s := p.Open().(archive.Purger)
	want := rows("a", 1, 3000)
	put(t, s, append(rows("a", 1, 3000), rows("b", 1, 5)...), 3005)
	for i := range want {
		if seq := want[i].Seq; seq == 7 || 100 <= seq && seq <= 2500 || seq == 3000 {
			want[i] = archive.Erased(want[i])
		}
	}
	for range 2 {
		s := p.Open().(archive.Purger)
		seqs := []ring.Range{{From: 7, To: 7}, {From: 100, To: 2500}, {From: 3000, To: 3010}}
		if err := s.PurgeAll(ctx(t), archive.MessagePurge("a", seqs)); err != nil {
			t.Fatal(err)
		}
		wantRows(t, p.Open(), "a", 1, 9999, whole, want)
		wantRows(t, s, "b", 1, 99, whole, rows("b", 1, 5))
	}
	put(t, s, want, 0) // as a node sends them again

	mine := Born("a", 9)
	put(t, s, named(mine, rows("a", 1, 3)), 3)
	if err := s.PurgeAll(ctx(t), archive.MessagePurge("a", []ring.Range{{From: 1, To: 3}})); err != nil {
		t.Fatal(err)
	}
	wantRows(t, s, mine, 1, 99, whole, named(mine, rows("a", 1, 3)))
	if err := s.PurgeAll(ctx(t), archive.MessagePurge(mine, []ring.Range{{From: 2, To: 2}})); err != nil {
		t.Fatal(err)
	}
	fresh := named(mine, rows("a", 1, 3))
	fresh[1] = archive.Erased(fresh[1])
	wantRows(t, s, mine, 1, 99, whole, fresh)
}

// purgeThroughBadNetwork: purges fail now and then, and are tried again, as archive.Purges does,
// while two nodes archive. Of the purged contexts nothing is left, and all else is whole.
func purgeThroughBadNetwork(t *testing.T, p *Place) {
	bad, calm := p.Lossy(7)
	const contexts, last = 8, 40
	var wg sync.WaitGroup
	for node := range 2 {
		s := p.Open()
		wg.Go(func() {
			for seq := uint64(1); seq <= last; seq += 4 {
				var batch []archive.Row
				for i := node; i < contexts; i += 2 {
					batch = append(batch, rows(fmt.Sprint("stays", i), seq, seq+3)...)
				}
				Put(t, s, batch)
			}
		})
	}
	good := p.Open()
	failed := 0
	purged := 0
	for ; purged < contexts || failed == 0; purged++ {
		if purged == 500 {
			t.Fatal("the network was not bad")
		}
		id := fmt.Sprint("goes", purged)
		Put(t, good, rows(id, 1, last))
		for try := 1; ; try++ {
			err := bad.(archive.Purger).PurgeAll(ctx(t), archive.ContextPurge(id, 7))
			if err == nil {
				break
			}
			if failed++; !errors.Is(err, archive.ErrUnavailable) {
				t.Fatalf("kind %s: %v", archive.Kind(err), err)
			}
			if try == 20 {
				calm()
			}
		}
	}
	wg.Wait()
	for i := range purged {
		wantRows(t, good, fmt.Sprint("goes", i), 1, math.MaxUint64, whole, nil)
	}
	for i := range contexts {
		id := fmt.Sprint("stays", i)
		wantRows(t, good, id, 1, math.MaxUint64, whole, rows(id, 1, last))
	}
}
