package chatfile

import (
	"errors"
	"fmt"
	"hash/maphash"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// origin says what kind of file or record a row is from.
type origin uint8

const (
	fromCSV       origin = iota // all values are strings
	fromJSON                    // a line, or an element of the file's array
	fromList                    // the messages of a conversation record without an id
	fromNamedList               // the same, of a record with an id
)

// row is the place of a message in its conversation. Its text is in a spool.
type row struct {
	at     Position
	offset int64
	timeMs int64 // 0 if it has none
	order  int64 // from a column for it; noNumber if there is none
	number int64 // the id, if it is a number
	// ids and parent are hashes, 0 if there is none. A parent may name either of two ids, since
	// tables often have a primary key and a message id.
	ids    [2]uint64
	parent uint64
	size   int32
	nanos  int32 // after timeMs
	// identitySize is the size of the text that stands for the row in a derived id. It follows the
	// message in the spool; 0 means that it is the message.
	identitySize int32
	replySize    int32 // the last bytes of the text, in a row with a question and its reply
	traits
}

const noNumber = -1 << 63

// omitted reports whether the row has no message. It may still be the parent of one.
func (r *row) omitted() bool { return r.size == 0 }

func (r *row) setTime(t time.Time) {
	if !t.IsZero() {
		r.timeMs = t.UnixMilli()
		r.nanos = int32(t.Nanosecond() % int(time.Millisecond))
	}
}

// parsedRow is a row with the values that only its group needs.
type parsedRow struct {
	row
	from         origin
	text         []byte // the message; nil if it is deleted or empty
	written      []byte // the same before withAppParts, for a derived id
	conversation string // its id; empty if the row has no column for it
	keyColumn    string // the name of that column
	parentColumn string
	// isTree says that the row is of LibreChat, whose parents are known to form a tree.
	isTree bool
	owners object
	title  field
	others object // the columns without a meaning
}

// tabular reports whether the row is from a database table, rather than a message as some provider
// or library has written it.
func (p *parsedRow) tabular() bool {
	return p.from == fromCSV || p.from == fromJSON && p.conversation != ""
}

// ambiguityError means that a flag has to say how to read the file. It would recur in many rows,
// so it ends the reading of a table.
type ambiguityError struct{ error }

func ambiguous(format string, args ...any) error {
	return ambiguityError{fmt.Errorf(format, args...)}
}

// parseRow reads a row of CSV or JSON, or a message of a conversation record.
func (r *reader) parseRow(at Position, o object, from origin) (*parsedRow, error) {
	if len(o) > columnsMax {
		return nil, errColumns
	}
	p := &parsedRow{row: row{at: at}, from: from}
	o = withPlainValues(o)
	// The owner comes first, since its column may be part of the conversation's id, too.
	if err := r.readOwners(p, o); err != nil {
		return nil, err
	}
	if err := r.takeConversation(p, &o); err != nil {
		return nil, err
	}
	if err := r.takePlace(p, &o); err != nil {
		return nil, err
	}
	deleted, err := r.takeDeleted(&o, nil)
	if err != nil {
		return nil, err
	}
	if deleted {
		r.summary.Deleted++
		return p, nil
	}
	if r.isExchange(o) {
		return p, r.readExchange(p, o)
	}
	m, err := r.message(p, o)
	if err != nil {
		return nil, err
	}
	if m == nil {
		r.summary.Empty++
		return p, nil
	}
	p.written = m.json()
	p.text = withAppParts(p.written, &r.scratch)
	p.traits, err = r.inspect(p.text)
	return p, err
}

// withPlainValues returns a copy of o without the type wrappers of mongoexport, such as
// {"$date":{"$numberLong":"1740823200000"}}.
func withPlainValues(o object) object {
	o = slices.Clone(o)
	for i := range o {
		for inner := o[i].value.object(); len(inner) == 1 && slices.Contains(mongoTypes, inner[0].name); {
			o[i].value = inner[0].value
			inner = o[i].value.object()
		}
	}
	return o
}

var mongoTypes = []string{"$oid", "$uuid", "$date", "$numberInt", "$numberLong", "$numberDouble"}

// rounded matches a long number whose last digits a spreadsheet has dropped.
var rounded = regexp.MustCompile(`^\d(?:[.,]\d+)?E\+\d+$`)

// identifier returns the id in f: a string, a number, or the "id" of an object.
func identifier(f field) (string, error) {
	v := f.value
	if v.is('{') {
		v = v.object().get("id")
	}
	id := strings.TrimSpace(v.text())
	if rounded.MatchString(id) {
		return "", fmt.Errorf("%q is %s, an id that a spreadsheet has rounded; export the table again as text", f.name, id)
	}
	// pandas writes 7 as 7.0 in a column with empty cells.
	whole, isFloat := strings.CutSuffix(id, ".0")
	if isFloat && number(whole) != noNumber {
		return whole, nil
	}
	return id, nil
}

func number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return noNumber
	}
	return n
}

// readOwners finds the owners and the title. They stay in o, for the metadata of the message.
func (r *reader) readOwners(p *parsedRow, o object) error {
	role, content := r.find(o, meansRole), r.find(o, meansContent)
	for i, f := range slices.Concat(o, o.get("metadata").embedded().object()) {
		if r.folded(f.name) == "title" && i < len(o) && !f.value.isEmpty() {
			p.title = field{"title", slices.Clone(f.value)}
		}
		// With --column role=user, for example, "user" is not the owner.
		if i == role || i == content || !r.means(f.name, meansOwner) {
			continue
		}
		r.use(f.name, meansOwner)
		id, err := identifier(f)
		if err != nil {
			return err
		}
		if id == "" && !f.value.isEmpty() && f.value.text() == "" {
			return ambiguous("%q is not the id of an owner; name the owner with --column owner=NAME, or none with --column owner=", f.name)
		}
		if id != "" {
			p.owners = append(p.owners, field{f.name, quoted(id)})
		}
	}
	return nil
}

// takeConversation reads the id of the conversation. Several chosen columns are joined with ":".
func (r *reader) takeConversation(p *parsedRow, o *object) error {
	if p.from == fromList || p.from == fromNamedList {
		return nil // the record is the conversation
	}
	var key []field
	if r.chosen(meansConversation) {
		for _, name := range r.columns[meansConversation] {
			all := slices.Concat(*o, o.get("metadata").embedded().object())
			i := slices.IndexFunc(all, func(f field) bool { return r.folded(f.name) == name })
			if i < 0 {
				return ambiguous("the row lacks a column of --column conversation=%s", r.opt.Columns[meansConversation])
			}
			r.use(all[i].name, meansConversation)
			key = append(key, all[i])
			*o = o.without(all[i].name)
		}
	} else if f := r.take(o, meansConversation); f.name != "" {
		key = append(key, f)
	}
	var ids, names []string
	for _, f := range key {
		id, err := identifier(f)
		if err != nil {
			return err
		}
		if id == "" {
			return fmt.Errorf("%q is empty, so the message belongs to no conversation", f.name)
		}
		if len(key) > 1 {
			id = keyEscaper.Replace(id)
		}
		ids = append(ids, id)
		names = append(names, f.name)
	}
	p.keyColumn = strings.Join(names, ",")
	p.conversation = strings.Join(ids, ":")
	return nil
}

// keyEscaper keeps the ids of ("a:b", "c") and ("a", "b:c") apart.
var keyEscaper = strings.NewReplacer("%", "%25", ":", "%3A")

// takePlace reads the order, the time, the ids and the parent.
func (r *reader) takePlace(p *parsedRow, o *object) error {
	order := r.take(o, meansOrder)
	position, _ := identifier(order) // a rounded number is reported below
	p.order = number(position)
	if p.order == noNumber && !order.value.isEmpty() {
		return fmt.Errorf("%q is not a whole number; if it is not the order of the messages, use --column order=", order.name)
	}
	if err := r.takeTime(p, o); err != nil {
		return err
	}
	p.isTree = slices.ContainsFunc(*o, func(f field) bool { return r.folded(f.name) == createdByUser })
	link := r.take(o, meansParent)
	p.parentColumn = link.name
	parent, err := identifier(link)
	if err != nil {
		return err
	}
	p.parent = hashID(parent)
	p.number = noNumber
	rest := slices.Clone(*o) // the id stays a field of the message
	for n := range p.ids {
		i := r.find(rest, meansID)
		if i < 0 {
			break
		}
		id, err := identifier(rest[i])
		if err != nil {
			return err
		}
		p.ids[n] = hashID(id)
		if n == 0 {
			p.number = number(id)
		}
		rest = slices.Delete(rest, i, i+1)
	}
	return nil
}

func (r *reader) takeTime(p *parsedRow, o *object) error {
	i := r.find(*o, meansTime)
	if i < 0 {
		return nil
	}
	f := (*o)[i]
	text := f.value.text()
	if text == "" && !f.value.isEmpty() {
		text = string(f.value) // an object is an error, not a missing time
	}
	t, err := parseExactTime(text)
	if err != nil {
		return fmt.Errorf("%q: %w", f.name, err)
	}
	p.setTime(t)
	r.use(f.name, meansTime)
	if p.tabular() || !slices.Contains(libraryFields, f.name) {
		*o = slices.Delete(*o, i, i+1)
	}
	return nil
}

var idSeed = maphash.MakeSeed()

// hashID returns 0 for an empty id. Ids are compared only within a conversation, where a
// collision of 64 bits is too unlikely to matter.
func hashID(id string) uint64 {
	if id == "" {
		return 0
	}
	return max(maphash.String(idSeed, id), 1)
}

var errNoObject = errors.New("it is not a JSON object")
