package standby

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math/big"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/shard/state"
)

// An archive with a table of contexts knows their metadata, soft deletion and TTL: their
// attributes. A row that is newer than the context has those of the lost period. Without them a
// purge of a user would miss the contexts that had become theirs.

// attributes is a change to those of one context.
type attributes struct {
	patch   []byte // of the metadata; nil: none
	ttl     uint64
	deleted bool
}

// differs reports whether a changes the context.
func (a *attributes) differs(own *cluster.Found) bool {
	return a.patch != nil || a.ttl != own.TTLSeconds || a.deleted != own.Deleted
}

// eachRow calls step for every row of the archive's table of contexts, if it has one. It
// skips the rows that were written in the middle of a restore.
func (p *promotion) eachRow(step func(row *archive.ContextRow, own *cluster.Found) error) error {
	table, ok := p.archive.Store.(archive.ContextLister)
	if !ok {
		return nil
	}
	return p.parallel(func(do func(func() error) error) error {
		return table.ListContexts(p.ctx, "", func(row *archive.ContextRow) error {
			if row.Loading() {
				return nil
			}
			return do(func() error {
				return retry(row.ID, func() error {
					own, err := lookup(p.node, row.ID)
					if err != nil {
						return err
					}
					return step(row, &own)
				})
			})
		})
	})
}

// adoptAttributes updates the contexts that the store has. It comes before all other steps, whose
// writes would make the contexts look newer than their rows.
func (p *promotion) adoptAttributes() error { return p.eachRow(p.update) }

// createListed creates the contexts that only the table has, empty ones too. It comes after the
// purges, which free the ids of those that were recreated.
func (p *promotion) createListed() error {
	return p.eachRow(func(row *archive.ContextRow, own *cluster.Found) error {
		if own.Exists || p.purgedSince(row, own) {
			return nil
		}
		// A restored context is older than its purge, which must leave it alone if it is replayed again.
		createdMs := max(row.CreatedMs, p.purgesOf(row.ID).lastPurge()+1)
		created, err := p.recreate(row.ID, createdMs, row.Metadata, row.Deleted())
		if err != nil {
			return err
		}
		p.count(func(r *Report) { r.Created++ })
		want := attributes{ttl: row.TTLSeconds, deleted: created.Deleted}
		return p.setAttributes(row.ID, &created, &want)
	})
}

// purgedSince reports whether the context of a row was purged, in the lost period or here.
func (p *promotion) purgedSince(row *archive.ContextRow, own *cluster.Found) bool {
	// The journal knows best: a purge that was replayed here has the time of the replay.
	purgedMs := p.purgesOf(row.ID).lastPurge()
	if purgedMs == 0 && own.PurgedMs >= p.node.Recovery().FencedMs {
		// The original knew nothing of a purge during the standby, and may have written after it.
		return own.PurgedMs >= row.CreatedMs
	}
	// A row that has changed after the purge is of a successor, even of a restored one with the
	// same time of creation.
	return cmp.Or(purgedMs, own.PurgedMs) >= max(row.CreatedMs, row.UpdatedMs)
}

func (p *promotion) update(row *archive.ContextRow, own *cluster.Found) error {
	want, err := p.lostAttributes(row, own)
	if err != nil || !want.differs(own) {
		return err
	}
	err = p.setAttributes(row.ID, own, &want)
	if err == nil {
		p.count(func(r *Report) { r.Updated++ })
	}
	return err
}

// lostAttributes returns what a context takes from its row.
func (p *promotion) lostAttributes(row *archive.ContextRow, own *cluster.Found) (attributes, error) {
	want := attributes{ttl: own.TTLSeconds, deleted: own.Deleted}
	r := p.node.Recovery()
	switch {
	case !own.Exists || own.CreatedMs != row.CreatedMs:
		// Another incarnation.
	case state.IsLoading(own.Deleted, own.Metadata):
		// The backup was made in the middle of a restore, whose end moves the date back. An unfinished
		// one keeps its marker, so that the same command resumes it.
		isComplete, err := p.hasAllMessages(row, own)
		if err != nil || !isComplete {
			return want, err
		}
		want.takeRow(row, own)
	case own.PurgedMs < r.FencedMs && row.UpdatedMs < own.PurgedMs:
		// The context was purged and restored before the backup, and the row has not changed since.
		// If they differ, the archive had yet to delete the row of the purged one.
	case own.UpdatedMs < r.FencedMs && row.UpdatedMs >= own.UpdatedMs:
		want.takeRow(row, own)
		// The backup has every undeletion from before its start. An active row of that age was written
		// in the middle of an import, which then deleted the context and moved its date back.
		predatesBackup := row.UpdatedMs < r.Mark.Ms && row.LastSeq <= own.Last
		if own.Deleted && predatesBackup {
			want.deleted = true
		}
	case own.UpdatedMs >= r.FencedMs && p.behind && row.UpdatedMs > r.Mark.Ms:
		// It was written to both in the lost period and during the standby. Metadata that were set
		// during the standby stay. Of the rest it is unknown who changed it, so the choice that
		// can be undone wins: deleted, and the longer TTL.
		if own.MetadataVersion < state.VersionFloor(r.FencedMs) {
			want.patch = metadataPatch(own.Metadata, row.Metadata)
		}
		want.deleted = own.Deleted || row.Deleted()
		if row.HasTTL && own.TTLSeconds != 0 && (row.TTLSeconds == 0 || row.TTLSeconds > own.TTLSeconds) {
			want.ttl = row.TTLSeconds
		}
	}
	return want, nil
}

// takeRow sets all attributes that the row of own has.
func (a *attributes) takeRow(row *archive.ContextRow, own *cluster.Found) {
	a.patch = metadataPatch(own.Metadata, row.Metadata)
	a.deleted = row.Deleted()
	if row.HasTTL {
		a.ttl = row.TTLSeconds
	}
}

// hasAllMessages reports whether own has as many messages as its row says, or is going to adopt them.
func (p *promotion) hasAllMessages(row *archive.ContextRow, own *cluster.Found) (bool, error) {
	if own.Last >= row.LastSeq {
		return true, nil
	}
	tips := []archive.Tip{{Context: p.nameOf(row.ID, own), Seq: row.LastSeq}}
	err := p.archive.Store.Newest(p.ctx, tips)
	return tips[0].Seq == row.LastSeq, err
}

func (p *promotion) setAttributes(id string, own *cluster.Found, want *attributes) error {
	var cmds [][]byte
	put := want.patch != nil || want.ttl != own.TTLSeconds
	if own.Deleted && (put || !want.deleted) { // a deleted context rejects a put
		cmds = append(cmds, state.EncodeRestore(nil, []byte(id)))
	}
	if put {
		cmds = append(cmds, state.EncodePut(nil, &state.Put{
			ID: []byte(id), MergeMetadata: want.patch, HasTTL: true, TTLSeconds: want.ttl,
			HasIfMetadata: true, IfMetadata: own.MetadataVersion,
		}))
	}
	if want.deleted && (put || !own.Deleted) {
		cmds = append(cmds, state.EncodeDelete(nil, []byte(id)))
	}
	return p.submit(own, cmds...)
}

// metadataPatch returns the merge patch that turns own into archived, or nil if they are equal.
// Postgres respells JSON, so fields with the same value keep the bytes that the client sent.
func metadataPatch(own, archived []byte) []byte {
	var have, want map[string]json.RawMessage
	_ = json.Unmarshal(own, &have) // empty: no fields
	if json.Unmarshal(archived, &want) != nil {
		return nil
	}
	patch := map[string]json.RawMessage{}
	for name := range have {
		if want[name] == nil {
			patch[name] = json.RawMessage("null")
		}
	}
	for name, value := range want {
		if have[name] == nil || !bytes.Equal(canonical(have[name]), canonical(value)) {
			patch[name] = value
		}
	}
	if len(patch) == 0 {
		return nil
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(patch) // its values were just decoded
	return bytes.TrimSpace(text.Bytes())
}

// canonical returns the same bytes for a JSON value and for what jsonb makes of it.
func canonical(raw []byte) []byte {
	decoder := json.NewDecoder(bytes.NewReader(bytes.ReplaceAll(raw, []byte(`\u0000`), []byte(`\ufffd`))))
	decoder.UseNumber() // ids of users can be integers beyond the precision of a float
	var value any
	_ = decoder.Decode(&value) // it is a field of valid JSON
	text, _ := json.Marshal(exactNumbers(value))
	return text
}

// exactNumbers replaces each number in a decoded value with a form that has one spelling.
func exactNumbers(value any) any {
	switch v := value.(type) {
	case json.Number:
		if exact, ok := new(big.Rat).SetString(string(v)); ok {
			return []json.Number{json.Number(exact.Num().String()), json.Number(exact.Denom().String())}
		}
	case []any:
		for i := range v {
			v[i] = exactNumbers(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = exactNumbers(v[name])
		}
	}
	return value
}
