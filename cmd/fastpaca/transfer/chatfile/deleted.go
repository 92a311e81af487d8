package chatfile

import (
	"slices"
	"strings"
)

// Columns that may hide a row. Unlike "deleted_at" they have other uses, too: "is_active" may
// describe the session, and a hidden message may be meant for the model alone. So they are not
// interpreted without --column deleted=NAME.
var (
	// hidingWords are parts of the names of columns that hide a row if they are set.
	hidingWords = []string{"delet", "delflag", "hidden", "removed", "retracted", "revoked", "superseded", "replaced", "trashed"}
	// showingNames are the columns that hide a row if they are false.
	showingNames = []string{"active", "isactive", "visible", "isvisible", "iscurrent", "islatest", "selected", "isselected"}
	// statusNames are the columns that hide a row if their value has one of hidingWords.
	statusNames = []string{"status", "state", "messagestatus"}
)

// truth returns the value of a boolean as JSON, SQL dumps and spreadsheets write it.
func truth(v value) (isTrue, isBoolean bool) {
	text := string(v)
	if v.is('"') {
		text = v.text()
	}
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "t", "yes", "y", "1", "1.0":
		return true, true
	case "false", "f", "no", "n", "0", "0.0":
		return false, true
	}
	return false, false
}

// isSet reports whether v is neither empty nor false, nor the zero time of MySQL, Go or Unix.
func isSet(v value) bool {
	isTrue, isBoolean := truth(v)
	if isBoolean || v.isEmpty() {
		return isTrue
	}
	isZero := func(date string) bool { return strings.HasPrefix(v.text(), date) }
	return !slices.ContainsFunc([]string{"0000-00-00", "0001-01-01", "1970-01-01"}, isZero)
}

func containsAny(text string, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) })
}

// hides reports whether v marks a row as deleted, in a column that is known to mark such rows.
func hides(name string, v value) bool {
	switch {
	case slices.Contains(showingNames, name):
		isTrue, isBoolean := truth(v)
		return isBoolean && !isTrue
	case slices.Contains(statusNames, name):
		return containsAny(folded(v.text()), hidingWords)
	}
	return isSet(v)
}

// takeDeleted reports whether a row is soft-deleted, and removes the columns that say so.
func (r *reader) takeDeleted(o *object) (deleted bool, _ error) {
	for f := r.take(o, meansDeleted); f.name != ""; f = r.take(o, meansDeleted) {
		if !hides(r.folded(f.name), f.value) {
			continue
		}
		// Every deletion has a time or a flag. Other text, such as "None", may mean the opposite.
		_, isBoolean := truth(f.value)
		hasDigits := strings.ContainsAny(f.value.text(), "0123456789")
		if !isBoolean && !hasDigits && !r.chosen(meansDeleted) {
			return false, ambiguous("%q is %.40s, which is neither a time nor a boolean; leave out the rows that have a value "+
				"with --column deleted=%s, or import all with --column deleted=", f.name, f.value, f.name)
		}
		deleted = true
	}
	if deleted || r.chosen(meansDeleted) {
		return deleted, nil
	}
	for _, f := range *o {
		name := r.folded(f.name)
		mayHide := containsAny(name, hidingWords) || slices.Contains(showingNames, name) || slices.Contains(statusNames, name)
		if mayHide && hides(name, f.value) {
			return false, ambiguous("%q is %.40s, so the message may be deleted; leave such rows out with --column deleted=%s, "+
				"or import them with --column deleted=", f.name, f.value, r.deletedColumns(f.name))
		}
	}
	return false, nil
}

// deletedColumns returns the value of --column deleted that adds name to the columns in use.
func (r *reader) deletedColumns(name string) string {
	for _, c := range r.summary.Columns {
		if c.Meaning == meansDeleted {
			name += "," + c.Name
		}
	}
	return name
}
