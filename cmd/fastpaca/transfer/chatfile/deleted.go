package chatfile

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Columns that may hide a row. Unlike "deleted_at" they have other uses, too: "is_active" may
// describe the session, and a hidden message may be meant for the model alone. So they are not
// interpreted without --column deleted=NAME.
var (
	// hidingWords are parts of the names of columns that hide a row if they are set.
	hidingWords = []string{"delet", "delflag", "hidden", "removed", "retracted", "revoked", "superseded", "replaced", "trashed"}
	// showingNames are the columns that hide a row if they are false.
	showingNames = []string{"active", "isactive", "visible", "isvisible", "iscurrent", "islatest", "selected", "isselected"}
	// activeNames are the showingNames that only say of a conversation record that it has ended.
	activeNames = []string{"active", "isactive"}
	// abbreviation matches the word "del", as in is_del and isDel but not in is_delivered.
	abbreviation = regexp.MustCompile(`(?:^|[^A-Za-z])(?i:(?:is)?del)(?:$|[^A-Za-z])|^del[A-Z]|[a-z]Del(?:$|[^a-z])`)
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

// isSet reports whether v is neither empty nor false.
func isSet(v value) bool {
	isTrue, isBoolean := truth(v)
	if isBoolean || v.isEmpty() {
		return isTrue
	}
	return true
}

var (
	// year matches the year at either end of a date.
	year = regexp.MustCompile(`^(\d{4})[-/.]\d+[-/.]|^[^:]*[-/. ](\d{4})(?:$|[ T,])`)
	// lastTime matches the end of the year 9999 as digits or Unix time, and the largest integers.
	lastTime = regexp.MustCompile(`^(?:99991231|253402[23]\d{5}|9{10}|9223372036854775807)`)
)

// firstYear is before any chat, and after the zero times of databases: year 1, 1753, 1900 and 1970.
const firstYear = 1990

// isRecent reports whether something may have happened to a message at t. The margin is for zones.
func isRecent(t time.Time) bool {
	return t.Year() >= firstYear && time.Until(t) < 24*time.Hour
}

// isNever reports whether text is a time that stands for none, in a column that cannot be NULL.
func isNever(name, text string) bool {
	n, err := strconv.ParseFloat(text, 64)
	isNumber := err == nil
	switch {
	case text == "-1":
		// It is also true in Access and Visual Basic.
		return slices.ContainsFunc([]string{"at", "on", "time", "date"}, func(end string) bool { return strings.HasSuffix(name, end) })
	case isNumber && n <= 0, strings.EqualFold(text, "infinity"), lastTime.MatchString(text):
		return true
	case isNumber:
		// Other numbers may be the id of the row, which some tables use as the flag.
		t, isTime := parseUnixTime(text)
		return isTime && t.Year() >= overflowYear
	}
	match := year.FindStringSubmatch(text)
	if match == nil {
		return false
	}
	y := number(match[1] + match[2])
	return y < firstYear || y >= overflowYear
}

// overflowYear is the last year of a 32-bit Unix time, and so the earliest that stands for never.
const overflowYear = 2038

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
	return isSet(v) && !isNever(name, strings.TrimSpace(v.text()))
}

// takeDeleted reports whether a row is soft-deleted, and removes the columns that say so. The
// columns in harmless hide nothing unless they are chosen.
func (r *reader) takeDeleted(o *object, harmless []string) (deleted bool, _ error) {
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
		mayHide = mayHide || strings.Contains(name, "del") && abbreviation.MatchString(f.name)
		if mayHide && !slices.Contains(harmless, name) && hides(name, f.value) {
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
