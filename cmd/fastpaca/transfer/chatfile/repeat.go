package chatfile

import (
	"bytes"
	"maps"
	"slices"

	"github.com/fastpaca/context-store/internal/message"
)

// An import must be safe to repeat, also if an earlier release made it. That release stored each
// column where the file had it, so neither the comparison of messages nor a derived id may depend
// on which columns are now consumed or moved to the metadata.

// SameMessage reports whether stored is an import of the same row as read. Columns that no model
// gets may be fields or metadata, and only one of the two messages needs to have them.
func SameMessage(stored, read []byte) bool {
	// An earlier release stored the parts of LibreChat and Open WebUI as they were.
	return message.Same(stored, read) || sameColumns(stored, read) ||
		sameColumns(withAppParts(withDetails(stored), new(message.Message)), read)
}

func sameColumns(stored, read []byte) bool {
	storedFields, storedColumns := columnsOf(stored)
	readFields, readColumns := columnsOf(read)
	if storedFields.index("role") < 0 && readFields.index("role") >= 0 {
		// {"type":"human"} is the same as {"role":"user"}.
		role := roles[folded(storedFields.get("type").text())]
		storedColumns = merged(object{{"role", quoted(role)}}, storedColumns)
	}
	mongoID := storedFields.get("_id").text()
	if mongoID != "" && readColumns.index("_id") < 0 {
		// {"_id":{"$oid":"a"}} is the same as {"id":"a"}.
		storedColumns = merged(storedColumns, object{{"id", quoted(mongoID)}})
	}
	storedValues := make(map[string]value, len(storedColumns))
	for _, f := range storedColumns {
		storedValues[f.name] = f.value
	}
	for i, f := range readColumns {
		other := storedValues[f.name]
		isOptional := i >= len(readFields) || f.value.isEmpty() // metadata, or a null
		if other.isEmpty() && isOptional {
			continue
		}
		if !bytes.Equal(canonical(other), canonical(f.value)) {
			return false
		}
	}
	modelFields := slices.Concat(coreFields, providerFields, slices.Collect(maps.Values(callFields)))
	return !slices.ContainsFunc(storedFields, func(f field) bool {
		return slices.Contains(modelFields, f.name) && !f.value.isEmpty() && readColumns.index(f.name) < 0
	})
}

// columnsOf returns the fields of a message without the server's, and the same with its metadata.
func columnsOf(text value) (fields, columns object) {
	o := withPlainValues(text.object())
	fields = o.without(message.StoreFields...)
	return fields, merged(fields, withPlainValues(o.get("metadata").object()))
}

// addIdentity stores the text that stands for p in a derived id, right after its message. o has
// all columns of the row.
func (r *reader) addIdentity(texts *spool, p *parsedRow, o object) error {
	if p.omitted() {
		return nil
	}
	text := r.identity(p, o)
	if bytes.Equal(text, p.text) {
		return nil
	}
	var place row
	err := texts.add(&place, text)
	p.identitySize = place.size
	return err
}

// identity returns the message of p with all its columns in place. Like derivedID, it must never
// change.
func (r *reader) identity(p *parsedRow, o object) []byte {
	whole := r.wholeMessage(o)
	switch {
	case r.isExchange(o):
		return o.json()
	case whole >= 0 && len(p.owners) > 0:
		return p.written // the equal chats of two owners need two ids
	case whole >= 0:
		inner := &parsedRow{from: fromList, written: p.written}
		return r.identity(inner, o[whole].value.embedded().object())
	case p.from == fromCSV:
		return r.identityOfCells(p, o)
	}
	o = slices.DeleteFunc(slices.Clone(o), func(f field) bool {
		return isDropped(f) || f.name == "tool_calls" && (f.value.isNull() || string(f.value) == `""`)
	})
	own := o.get("metadata").embedded()
	if own.is('{') {
		o[o.index("metadata")].value = own
	}
	role := r.find(o, meansRole)
	if role < 0 {
		return o.json()
	}
	o, err := r.rename(p, o, role)
	if err != nil {
		return p.written // the row needs a conversion to be a message at all
	}
	if o.index("content") >= 0 {
		o = r.shape(o)
	}
	if o == nil {
		return p.written
	}
	return o.json()
}

// identityOfCells returns the message of a CSV row with its parent and deletion in the metadata.
func (r *reader) identityOfCells(p *parsedRow, cells object) []byte {
	consumed := slices.DeleteFunc(slices.Clone(cells), func(f field) bool {
		return f.value.isEmpty() || !r.means(f.name, meansParent) && !r.means(f.name, meansDeleted)
	})
	if len(consumed) == 0 {
		return p.written
	}
	m := value(p.written).object()
	metadata := merged(m.get("metadata").object(), consumed)
	return m.without("metadata").with("metadata", metadata.json()).json()
}

// tableIdentity returns the metadata that goes into the derived id of a table with this first row.
func (r *reader) tableIdentity(first object) []byte {
	return metadataJSON(slices.DeleteFunc(slices.Clone(first), func(f field) bool {
		name := r.folded(f.name)
		return f.value.isEmpty() || name != "userid" && name != "title"
	}))
}

// recordIdentity returns the metadata that goes into the derived id of a record, with the values
// as they are written.
func recordIdentity(metadata, written object) []byte {
	metadata = slices.Clone(metadata)
	for _, f := range written {
		i := metadata.index(f.name)
		if i >= 0 && f.value.is('{') && f.name != "metadata" {
			metadata[i].value = f.value
		}
	}
	return metadataJSON(metadata)
}

// metadataJSON returns nil for an object without fields.
func metadataJSON(o object) []byte {
	if len(o) == 0 {
		return nil
	}
	return o.json()
}

// derivedID returns the id of g, for a conversation that has none.
func (g *group) derivedID(texts *spool) (string, error) {
	identities := func(yield func(Message, error) bool) {
		for _, r := range g.rows {
			offset, size := r.offset, r.size
			if r.identitySize > 0 {
				offset, size = r.offset+int64(r.size), r.identitySize
			}
			text, err := texts.read(offset, int(size))
			if !yield(Message{JSON: text}, err) {
				return
			}
		}
	}
	return derivedID(identities, g.identity)
}
