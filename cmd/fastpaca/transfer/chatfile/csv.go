package chatfile

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// titleLines is how many lines may stand above the header, such as a title or Excel's "sep=;".
const titleLines = 20

// header is the first row of a table.
type header struct {
	columns object // without values
	comma   rune
	spaced  bool // a space follows each separator, and is no part of the cell
	offset  int  // of its line
	line    int
}

// findHeader returns the first line of head that names the columns of a message.
func (r *reader) findHeader(head []byte) (h header, found bool) {
	for text := range bytes.Lines(head) {
		if h.line++; h.line > titleLines {
			break
		}
		for _, h.comma = range ",;\t|" {
			in := csv.NewReader(bytes.NewReader(text))
			in.Comma, in.TrimLeadingSpace = h.comma, h.comma != '\t'
			names, _ := in.Read() // a line that is no CSV has no names
			h.columns = nil
			for _, name := range names {
				h.columns = append(h.columns, field{name: strings.TrimSpace(name)})
			}
			content := max(r.find(h.columns, meansContent), r.find(h.columns, meansParts))
			if content >= 0 && max(r.roleColumn(h.columns), r.find(h.columns, meansConversation)) >= 0 {
				h.spaced = h.comma != '\t' && bytes.Count(text, []byte{byte(h.comma), ' '}) >= len(names)-1
				return h, true
			}
		}
		h.offset += len(text)
	}
	return h, false
}

// roleColumn is find for the role, which a table may also call its type.
func (r *reader) roleColumn(columns object) int {
	if _, chosen := r.opt.Columns[meansRole]; chosen || r.find(columns, meansRole) >= 0 {
		return r.find(columns, meansRole)
	}
	return slices.IndexFunc(columns, func(f field) bool { return folded(f.name) == "type" || folded(f.name) == "messagetype" })
}

// check rejects a header whose rows would be misread.
func (r *reader) check(h *header) error {
	for meaning, name := range r.opt.Columns {
		if name != "" && r.find(h.columns, meaning) < 0 {
			return fmt.Errorf("there is no column %q for --column %s", name, meaning)
		}
	}
	for i, f := range h.columns {
		if f.name != "" && h.columns.index(f.name) != i {
			return fmt.Errorf("two columns are called %q; rename one", f.name)
		}
	}
	if i := r.roleColumn(h.columns); r.find(h.columns, meansRole) < 0 && i >= 0 {
		h.columns[i].name = "role"
	}
	if _, chosen := r.opt.Columns[meansConversation]; chosen || r.opt.Single || r.find(h.columns, meansConversation) >= 0 {
		return nil
	}
	// One of the other columns may be the conversation. Merging the chats of all users into one
	// would be worse than asking.
	for i, f := range h.columns {
		if f.name != "" && !slices.ContainsFunc(Meanings, func(meaning string) bool { return r.find(h.columns, meaning) == i }) {
			return fmt.Errorf("no column was recognized as the conversation id; name it, as in --column conversation=%s, "+
				"or import the file as one conversation with --id ID", f.name)
		}
	}
	return nil
}

// readCSV reads a table with a header. head is the beginning of in.
func (r *reader) readCSV(in *bufio.Reader, head []byte) error {
	if first, _, _ := bytes.Cut(head, []byte{'\n'}); bytes.ContainsRune(bytes.TrimRight(first, "\r"), '\r') {
		in = bufio.NewReaderSize(lineFeeds{in}, sniffBytes)
		head, _ = in.Peek(sniffBytes)
	}
	h, found := r.findHeader(head)
	if !found {
		first, _, _ := bytes.Cut(bytes.TrimSpace(head), []byte{'\n'})
		return fmt.Errorf("%w: it begins with %.60q; for other column names use --column role=NAME --column content=NAME", ErrUnknown, first)
	}
	r.format("CSV")
	if err := r.check(&h); err != nil {
		return Position{Line: h.line}.Wrap(err)
	}
	_, _ = in.Discard(h.offset) // head is in the buffer
	if _, err := in.ReadSlice('\n'); err != nil {
		return nil // only a header
	}
	limited := &io.LimitedReader{R: in}
	rows := csv.NewReader(limited)
	rows.Comma, rows.FieldsPerRecord, rows.TrimLeadingSpace = h.comma, -1, h.spaced
	for line := h.line + 1; ; {
		limited.N = recordMax
		cells, err := rows.Read()
		var syntax *csv.ParseError
		switch {
		case limited.N == 0:
			return Position{Line: line}.Wrap(fmt.Errorf("a row from here on is longer than %d MiB; is a quote not closed?", recordMax>>20))
		case err == io.EOF:
			return nil
		case errors.As(err, &syntax):
			// What follows a wrong quote may be the rest of a cell, and cannot be told from a row.
			return Position{Line: h.line + syntax.StartLine}.Wrap(fmt.Errorf(`%w in line %d; put a cell with quotes into quotes, and double those in it`,
				syntax.Err, h.line+syntax.Line))
		case err != nil:
			return err
		}
		line, _ = rows.FieldPos(0)
		line += h.line
		o, err := h.object(cells)
		if err != nil {
			err = r.problem(Position{Line: line}, err)
		} else if o != nil {
			err = r.row(Position{Line: line}, 0, r.withoutNulls(o), true)
		}
		if err != nil {
			return err
		}
	}
}

// lineFeeds reads a file whose lines end with CR alone, as Excel's "CSV (Macintosh)" does.
type lineFeeds struct{ io.Reader }

func (l lineFeeds) Read(p []byte) (int, error) {
	n, err := l.Reader.Read(p)
	for i, c := range p[:n] {
		if c == '\r' {
			p[i] = '\n'
		}
	}
	return n, err
}

// object returns a row by its columns. It is nil for an empty row or a repeated header.
func (h *header) object(cells []string) (o object, _ error) {
	filled := func(cell string) bool { return strings.TrimSpace(cell) != "" }
	switch n := len(h.columns); {
	case !slices.ContainsFunc(cells, filled):
		return nil, nil
	case slices.EqualFunc(cells, h.columns, func(cell string, f field) bool { return folded(cell) == folded(f.name) }):
		return nil, nil
	case len(cells) < n || slices.ContainsFunc(cells[n:], filled):
		return nil, fmt.Errorf("the row has %d cells and the header %d; a cell with %q or a line break in it needs quotes", len(cells), n, h.comma)
	}
	for i, f := range h.columns {
		if !utf8.ValidString(cells[i]) || !utf8.ValidString(f.name) {
			return nil, fmt.Errorf("%q is not UTF-8; save the file as CSV UTF-8, or convert it with iconv", f.name)
		}
		if f.name != "" { // not the row numbers of pandas
			o = append(o, field{f.name, quoted(cells[i])})
		}
	}
	return o, nil
}

// withoutNulls empties the cells in which a dump has written SQL's NULL. The content keeps the
// word, which a user may have typed.
func (r *reader) withoutNulls(o object) object {
	content := r.find(o, meansContent)
	for i, f := range o {
		if text := string(f.value); text == `"\\N"` || i != content && (text == `"NULL"` || text == `"null"`) {
			o[i].value = quoted("")
		}
	}
	return o
}
