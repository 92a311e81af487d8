package fork

import (
	"encoding/json"
	"errors"
	"hash/fnv"
	"net/http"
	"strconv"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/turn/record"
)

// The members of its metadata that make a context a copy.
const (
	forkedFrom    = state.ForkedFromKey  // id of the source
	forkedThrough = "forked_through_seq" // the place in the source where the copy ends
	// Only while messages are missing: hash of what is copied.
	forkCopying = "fork_copying"
)

// source is a context as an export has it.
type source struct {
	Budget    json.RawMessage `json:"token_budget"`
	Ratio     json.RawMessage `json:"trigger_ratio"`
	Policy    json.RawMessage `json:"policy"`
	Estimator json.RawMessage `json:"token_estimator"`
	TTL       json.RawMessage `json:"ttl_seconds"`
	Metadata  json.RawMessage `json:"metadata"`
	LastSeq   uint64          `json:"last_seq"`
	Created   string          `json:"created_at"`
	Edits     json.RawMessage `json:"edits"`
	Stale     [2]uint64       `json:"stale_thinking"`
	edits     *ring.Edits

	Summary   *summary          `json:"summary"`
	Usage     json.RawMessage   `json:"usage"`
	PurgedIDs map[string]uint64 `json:"purged_ids"`
	// Fork is nil before state machine version 3, and from an older leader (older.go).
	Fork *state.ForkState `json:"fork"`
}

// copied is a context that may be a copy.
type copied struct {
	Status   string                     `json:"status"`
	LastSeq  uint64                     `json:"last_seq"`
	Version  uint64                     `json:"version"`
	Created  time.Time                  `json:"created_at"`
	Metadata map[string]json.RawMessage `json:"metadata"`

	MetadataVersion uint64 `json:"metadata_version"`
}

func parseCopy(text []byte) (*copied, error) {
	c := &copied{}
	return c, json.Unmarshal(text, c)
}

func (c *copied) incomplete() bool { return c.Metadata[forkCopying] != nil }

func (c *copied) text(name string) (s string) {
	_ = json.Unmarshal(c.Metadata[name], &s) // what is no string is not ours
	return s
}

// isOf says whether the context is a copy of this one, complete or not.
func (c *copied) isOf(source string) bool {
	return c.text(forkedFrom) == source && c.Metadata[forkedThrough] != nil
}

func (c *copied) through() (seq uint64) {
	_ = json.Unmarshal(c.Metadata[forkedThrough], &seq)
	return seq
}

// plan finds out which messages of the source the copy has. there is the copy so far, or nil.
func (c *copier) plan(there *copied) (err error) {
	seq := c.want.ThroughSeq
	if id := c.want.Through; id != "" {
		var found struct{ Message struct{ Seq uint64 } }
		if err := c.getSource(feature.LookupPath(id), &found); err != nil {
			return err
		}
		seq = found.Message.Seq
	}
	d := &c.described
	if err := c.readSource(d); err != nil {
		return err
	}
	var itself copied
	if json.Unmarshal(d.Metadata, &itself.Metadata) == nil && itself.incomplete() {
		return conflict(`this context is an incomplete fork, and nothing was written; ` +
			`repeat the request that creates it, then retry this one`)
	}
	if d.Edits != nil {
		if d.edits, err = state.ParseEdits(d.Edits); err != nil {
			return errUnreadable
		}
	}
	switch {
	case seq > 0:
		var live bool
		if c.end, live = d.edits.Place(seq); !live || seq > d.LastSeq {
			return feature.Reject(http.StatusNotFound, client.ErrMessageNotFound, "the history has no message with seq "+
				strconv.FormatUint(seq, 10)+", or it was removed; GET .../messages?view=live lists the current messages")
		}
	case there != nil:
		c.end = min(there.through(), d.LastSeq)
	default:
		c.end = d.LastSeq
	}
	for place := d.edits.Up(1); place <= c.end; {
		from, to := d.edits.Run(place, c.end)
		c.runs = append(c.runs, ring.Range{From: from, To: to})
		c.count += to + 1 - from
		place = d.edits.Up(place + to + 1 - from)
	}
	c.numbering = record.NumberingOf(d.edits, c.end)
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
	d := &c.described
	text := []byte(`{"metadata":`)
	metadata := []byte(d.Metadata)
	if c.want.Metadata != nil {
		metadata = c.want.Metadata
	}
	text = c.appendMetadata(text, metadata)
	for _, f := range [...]struct {
		name  string
		value json.RawMessage
	}{{"token_budget", d.Budget}, {"trigger_ratio", d.Ratio}, {"policy", d.Policy}, {"token_estimator", d.Estimator}, {"ttl_seconds", d.TTL}} {
		if f.value != nil {
			text = append(append(append(append(text, `,"`...), f.name...), `":`...), f.value...)
		}
	}
	// If it exists, another node has begun the same copy, or another client has taken the id.
	_, err := feature.Call(c.jobs.ctx, c.store, http.MethodPost, feature.ContextPath(c.want.ID, "/create"+feature.DefaultBudget), append(text, '}'))
	if err != nil && !errors.Is(err, client.ErrExists) {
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
	return jsonscan.Equal(raw, forkedFrom) || jsonscan.Equal(raw, forkedThrough) || jsonscan.Equal(raw, forkCopying)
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
	for m := jsonscan.Object(c.want.Merge, 0); c.want.Merge != nil && m.Next(); {
		merged[string(jsonscan.Text(nil, m.Key()))] = m.Value()
	}
	dst = append(dst, '{')
	for m := jsonscan.Object(metadata, 0); m.Next(); {
		if !isForkMember(m.Key()) && merged[string(jsonscan.Text(nil, m.Key()))] == nil {
			add(m.Key(), m.Value())
		}
	}
	for m := jsonscan.Object(c.want.Merge, 0); c.want.Merge != nil && m.Next(); {
		name := string(jsonscan.Text(nil, m.Key()))
		if value := merged[name]; value != nil && string(value) != "null" {
			add(m.Key(), value)
		}
		delete(merged, name)
	}
	dst = jsonscan.AppendQuoted(append(dst, `"`+forkedFrom+`":`...), c.source)
	dst = strconv.AppendUint(append(dst, `,"`+forkedThrough+`":`...), c.end, 10)
	return append(append(append(dst, `,"`+forkCopying+`":"`...), c.hash(c.described.Created)...), `"}`...)
}

// checkSame returns an error unless there is the copy that the request describes.
func (c *copier) checkSame(there *copied) error {
	switch begun := there.text(forkCopying); {
	case c.end > 0 && c.end != there.through():
		return conflict("a fork with this id already exists that ends at seq " + strconv.FormatUint(there.through(), 10) +
			" of the source, and it was not changed; use another id")
	case there.incomplete() && begun != c.hash(c.described.Created) && begun != c.hash(""):
		return conflict("messages of the source were replaced, removed or purged after this fork had started; " +
			"use another id, or purge the incomplete fork first")
	}
	return nil
}
