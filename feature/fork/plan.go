package fork

import (
	"cmp"
	"hash/fnv"
	"net/http"
	"strconv"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/turn/record"
)

// copied is a context that may be a copy.
type copied struct {
	*core.Info
	marks jsonscan.Fields // its metadata
}

func asCopy(info *core.Info) *copied { return &copied{info, jsonscan.ParseFields(info.Metadata)} }

func (c *copied) incomplete() bool { return c.marks.Get(core.ForkCopying) != nil }

// isOf says whether the context is a copy of this one, complete or not.
func (c *copied) isOf(source string) bool {
	return c.marks.Text(core.ForkedFrom) == source && c.marks.Get(core.ForkedThrough) != nil
}

func (c *copied) through() uint64 { return c.marks.Number(core.ForkedThrough) }

// plan finds out which messages of the source the copy has. there is the copy so far, or nil.
func (c *copier) plan(there *copied) (err error) {
	seq := c.want.ThroughSeq
	if id := c.want.Through; id != "" {
		found, err := c.source.LastStep(c.jobs.ctx, id)
		if err != nil {
			return err
		}
		seq = found.Seq
	}
	d, err := c.source.Source(c.jobs.ctx)
	if err != nil {
		return err
	}
	c.described = d
	if d.HasMark(core.ForkCopying) {
		return conflict(`this context is an incomplete fork, and nothing was written; ` +
			`repeat the request that creates it, then retry this one`)
	}
	switch {
	case seq > 0:
		var live bool
		c.end, live = d.Edits.Place(seq)
		if !live || seq > d.LastSeq {
			return feature.Reject(http.StatusNotFound, client.ErrMessageNotFound, "the history has no message with seq "+
				strconv.FormatUint(seq, 10)+", or it was removed; GET .../messages?view=live lists the current messages")
		}
	case there != nil:
		c.end = min(there.through(), d.LastSeq)
	default:
		c.end = d.LastSeq
	}
	for place := d.Edits.Up(1); place <= c.end; {
		from, to := d.Edits.Run(place, c.end)
		c.runs = append(c.runs, ring.Range{From: from, To: to})
		c.count += to + 1 - from
		place = d.Edits.Up(place + to + 1 - from)
	}
	c.numbering = record.NumberingOf(d.Edits, c.end)
	return nil
}

// hash stands for the messages that are copied. source tells their context from others that had or
// get its id. Copies that a release up to 5d2dfe6 has begun are without it.
func (c *copier) hash(source string) string {
	h := fnv.New64a()
	h.Write([]byte(source))
	for _, r := range c.runs {
		h.Write(strconv.AppendUint(strconv.AppendUint([]byte{' '}, r.From, 10), r.To-r.From, 10))
	}
	return strconv.FormatUint(h.Sum64(), 16)
}

// create makes the copy, without messages.
func (c *copier) create() (*copied, error) {
	settings := c.described.Settings.With("metadata", c.appendMetadata(nil, c.described.Metadata))
	origin := core.Origin{DefaultBudget: true, Copies: cmp.Or(c.described.Defaults, store.CopiesEarlier)}
	// If it exists, another node has begun the same copy, or another client has taken the id.
	if err := c.fork.Ensure(c.jobs.ctx, core.Settings{Fields: settings, Origin: origin}); err != nil {
		return nil, err
	}
	there, err := c.target()
	if err == nil && there == nil {
		err = feature.Reject(http.StatusNotFound, client.ErrNotFound, "the fork was purged while it was being created; send the request again")
	}
	return there, err
}

// isForkMember says whether a raw name is that of a member which the server writes.
func isForkMember(raw []byte) bool {
	return jsonscan.Equal(raw, core.ForkedFrom) || jsonscan.Equal(raw, core.ForkedThrough) || jsonscan.Equal(raw, core.ForkCopying)
}

func hasForkMembers(metadata []byte) bool {
	for m := jsonscan.Object(metadata, 0); len(metadata) > 0 && m.Next(); {
		if isForkMember(m.Key()) {
			return true
		}
	}
	return false
}

// appendMetadata appends metadata after the request's merge, with the fields that mark a copy.
func (c *copier) appendMetadata(dst, metadata []byte) []byte {
	add := func(name, value []byte) { dst = append(append(append(append(dst, name...), ':'), value...), ',') }
	merged := map[string][]byte{} // the last value of a name counts
	for m := jsonscan.Object(c.want.Metadata, 0); c.want.Metadata != nil && m.Next(); {
		merged[string(jsonscan.Text(nil, m.Key()))] = m.Value()
	}
	dst = append(dst, '{')
	for m := jsonscan.Object(metadata, 0); m.Next(); {
		if !isForkMember(m.Key()) && merged[string(jsonscan.Text(nil, m.Key()))] == nil {
			add(m.Key(), m.Value())
		}
	}
	for m := jsonscan.Object(c.want.Metadata, 0); c.want.Metadata != nil && m.Next(); {
		name := string(jsonscan.Text(nil, m.Key()))
		if value := merged[name]; value != nil && string(value) != "null" {
			add(m.Key(), value)
		}
		delete(merged, name)
	}
	dst = jsonscan.AppendQuoted(append(dst, `"`+core.ForkedFrom+`":`...), c.source.ID)
	dst = strconv.AppendUint(append(dst, `,"`+core.ForkedThrough+`":`...), c.end, 10)
	return append(append(append(dst, `,"`+core.ForkCopying+`":"`...), c.hash(c.described.Created)...), `"}`...)
}

// checkSame returns an error unless there is the copy that the request describes.
func (c *copier) checkSame(there *copied) error {
	switch begun := there.marks.Text(core.ForkCopying); {
	case c.end > 0 && c.end != there.through():
		return conflict("a fork with this id already exists that ends at seq " + strconv.FormatUint(there.through(), 10) +
			" of the source, and it was not changed; use another id")
	case there.incomplete() && begun != c.hash(c.described.Created) && begun != c.hash(""):
		return conflict("messages of the source were replaced, removed or purged after this fork had started; " +
			"use another id, or purge the incomplete fork first")
	}
	return nil
}
