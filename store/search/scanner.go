package search

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/fastpaca/context-store/internal/fulltext"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/oneproc"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/turn/record"
)

const (
	// scanTime and scanBytes bound what one node scans for one request. Past them the response is
	// partial. scanTime leaves a forwarded request time to return.
	scanTime  = 1500 * time.Millisecond
	scanBytes = 256 << 20
	// smallScan is how much a scan may read before it needs one of Searcher.slots, so that the recall
	// of an ordinary chat never waits for a large search.
	smallScan = 1 << 20
	// scanSlice is how much a scan reads before it lets other goroutines run, such as the loop that
	// applies an append.
	scanSlice = 16 << 10
	// labelMax bounds the title and the message id of a hit, in bytes. A longer title is cut, and a
	// longer id left out.
	labelMax = 4096
)

// scanner scans the contexts of one node for one request.
type scanner struct {
	s       *Searcher
	spec    *Spec
	scan    *fulltext.Scan
	text    fulltext.Extractor
	view    state.View    // of the context being scanned
	history store.History // of view
	until   time.Time
	yielder oneproc.Yielder

	digest    openDigest // of view
	digester  *fulltext.Digester
	byHeader  map[*state.Context]*digest // those that stand in for idle contexts
	buildLeft time.Duration

	bytes         int  // of the messages so far
	work, checked int  // bytes with a discount for digests: now, and when the limits were last checked
	slot, over    bool // it holds one of Searcher.slots; it has reached a limit
	lacksSlot     bool // it has ended before a large message
}

func (s *Searcher) newScanner(spec *Spec) *scanner {
	x := &scanner{s: s, spec: spec, scan: spec.newScan(), until: time.Now().Add(spec.timeLimit())}
	x.history = s.store.History(&x.view).Within(x)
	x.byHeader = map[*state.Context]*digest{}
	x.buildLeft = spec.timeToBuild()
	return x
}

func (x *scanner) close() {
	x.yielder.Close()
	if x.slot {
		<-x.s.slots
	}
}

// count notes that so many stored bytes were scanned, so many times faster than usual.
func (x *scanner) count(bytes, speedup int) {
	x.bytes += bytes
	x.work += bytes / speedup
}

// exhausted reports whether the scan has to end.
func (x *scanner) exhausted() bool {
	x.over = x.over || x.bytes >= cmp.Or(int(x.s.MaxBytes.Load()), scanBytes)
	if x.over || x.work-x.checked < scanSlice {
		return x.over
	}
	x.checked = x.work
	x.yielder.Yield()
	if x.work > smallScan {
		x.awaitSlot()
	}
	x.over = !time.Now().Before(x.until)
	return x.over
}

// awaitSlot takes one of Searcher.slots, unless the scan's time ends before.
func (x *scanner) awaitSlot() {
	if x.slot {
		return
	}
	select {
	case x.s.slots <- struct{}{}: // a scan that is late still gets further if one is free
		x.slot = true
		return
	default:
	}
	x.s.waiting.Add(1)
	defer x.s.waiting.Add(-1)
	late := time.NewTimer(time.Until(x.until))
	defer late.Stop()
	select {
	case x.s.slots <- struct{}{}:
		x.slot = true
	case <-late.C:
	}
}

var errNoSlot = errors.New("the time of the scan has ended before it got a slot")

// Cover implements store.LoadRoom. A slot is the room for one large message at a time.
func (x *scanner) Cover(int) error {
	// A pinned message that is left out would count as deleted. A turn has few of them.
	isFetch := x.spec.Recall != nil && x.spec.Recall.Only != nil
	if isFetch {
		return nil
	}
	x.awaitSlot()
	if !x.slot {
		x.over, x.lacksSlot = true, true
		return errNoSlot
	}
	return nil
}

// context scans the title and the live view of a context, newest message first.
func (x *scanner) context(v *state.View) *fulltext.Result {
	r := x.scan.Begin(v.ID(), fulltext.LanguageOf(v.Ext.Metadata))
	edits, recall := v.Ext.Edits, x.spec.Recall
	x.view = *v
	x.history.Forget()
	x.count(256+len(v.Ext.Metadata), 1) // an empty context is not free
	forBrowser := x.spec.LiveOnly && len(x.spec.Pairs) > 0
	// A side request quotes its chat, also the messages that were purged there since.
	forOtherChat := recall != nil && recall.Context != v.ID()
	if (forBrowser || forOtherChat) && record.IsSideRequest(v.Ext.Metadata) {
		return r
	}
	x.beginDigest()
	if recall != nil && recall.Only != nil {
		x.fetch(v, recall.Only[v.ID()])
		return r
	}
	current, place := recall != nil && recall.Context == v.ID(), v.Last
	switch from := &x.spec.From; {
	case current:
		place = min(place, max(recall.Before, 1)-1)
	case from.Context == v.ID() && from.Place > 0:
		place = min(place, from.Place)
	case recall == nil && !x.spec.Options.HasPeriod(): // a title has no time
		x.scan.Add(fulltext.Doc{Role: "title"}, titleOf(v))
	}
	for place, first := edits.Down(place), true; place > 0; place, first = edits.Down(place-1), false {
		if !first && x.exhausted() { // each request gets further
			r.Rest = place
			break
		}
		if !x.message(edits.Shown(place), current) {
			if x.lacksSlot {
				r.Rest = place
			} else {
				r.Unreadable = true
			}
			break
		}
	}
	x.endDigest(place == v.Last && r.Rest == 0 && !r.Unreadable)
	if recall == nil && len(r.Candidates) > 0 {
		title := titleOf(v)
		r.Title = strings.ToValidUTF8(string(title[:min(len(title), labelMax)]), "")
	}
	return r
}

// message scans a message of x.view, and returns false if it cannot be read. current says that the
// context is the one whose window recalls.
func (x *scanner) message(seq uint64, current bool) (readable bool) {
	recall := x.spec.Recall
	d := fulltext.Doc{Seq: seq}
	m := x.digest.message(seq)
	var stored, text, forModel []byte
	if m == nil || x.spec.LiveOnly {
		stored, readable = x.history.Lookup(seq)
		if !readable {
			return false
		}
		x.count(len(stored), 1)
		_, d.Ms, _ = state.StoredFacts(stored)
	} else {
		x.count(m.size, digestSpeedup)
		d.Ms = m.ms
	}
	afterQuestion := recall != nil && !current && d.Ms > recall.BeforeMs
	excluded := afterQuestion || x.spec.Options.excludes(d.Ms) || x.spec.LiveOnly && !x.s.visible(stored)
	if m == nil && !excluded {
		d.Role, text = x.text.Text(stored)
		forModel = x.text.ForModel(stored)
		m = x.addToDigest(&d, stored, text, forModel)
	}
	if m == nil {
		x.digest.gaps = true
	} else {
		d.Role, forModel = m.role, m.forModel
	}
	if excluded || d.Role == "system" && recall != nil {
		return true
	}

	var candidate *fulltext.Doc
	switch {
	case recall != nil && forModel != nil:
		candidate = x.scan.Add(d, forModel)
	case m == nil:
		candidate = x.scan.Add(d, text)
	default:
		candidate = x.scan.AddDigest(d, &m.Digest, x.digest.lexicon)
	}
	switch {
	case candidate == nil:
	case recall == nil && m == nil:
		candidate.ID = idOf(stored)
	case recall == nil:
		candidate.ID = m.id
	case current && recall.inWindow[seq]:
		// A long window on the previous topic would take the places of all other candidates.
		x.spec.Parse().IgnorePrevious(candidate)
	}
	return true
}

// fetch makes candidates of those of the seqs that are in the live view.
func (x *scanner) fetch(v *state.View, seqs []uint64) {
	for _, seq := range slices.Sorted(slices.Values(seqs)) { // history is read in runs
		if _, live := v.Ext.Edits.Place(seq); !live || seq > v.Last {
			continue
		}
		if m := x.digest.message(seq); m != nil {
			x.scan.Keep(fulltext.Doc{Seq: seq, Role: m.role, Ms: m.ms}, quotable(m.Text(), m.forModel))
		} else if stored, ok := x.history.Lookup(seq); ok {
			role, text := x.text.Text(stored)
			_, ms, _ := state.StoredFacts(stored)
			x.scan.Keep(fulltext.Doc{Seq: seq, Role: role, Ms: ms}, quotable(text, x.text.ForModel(stored)))
		}
	}
}

// quotable returns the text of a message for recall. forModel is the result of fulltext.Extractor.ForModel.
func quotable(text, forModel []byte) []byte {
	if forModel != nil {
		return forModel
	}
	return text
}

// titleOf returns metadata.title, nil unless that is a string. It is scanned as a message with seq 0.
func titleOf(v *state.View) []byte {
	title := jsonscan.Lookup(v.Ext.Metadata, "title")
	if len(title) == 0 || title[0] != '"' {
		return nil
	}
	return jsonscan.Unescape(nil, title)
}

// idOf returns the id of a stored message for its hit, "" if it has none.
func idOf(stored []byte) string {
	fields := stored[1 : len(stored)-1]
	id := jsonscan.String(state.MessageID(fields))
	if len(id) > labelMax {
		return ""
	}
	return id
}
