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

const formatCSV = "CSV"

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
			hasMessage := content >= 0 && max(r.roleColumn(h.columns, fromCSV), r.find(h.columns, meansConversation)) >= 0
			if hasMessage || r.isExchange(h.columns) {
				h.spaced = h.comma != '\t' && bytes.Count(text, []byte{byte(h.comma), ' '}) >= len(names)-1
				return h, true
			}
		}
		h.offset += len(text)
	}
	return h, false
}

// check rejects a header whose rows would be misread.
func (r *reader) check(h *header) error {
	if len(h.columns) > columnsMax {
		return errColumns
	}
	for i, f := range h.columns {
		if f.name != "" && h.columns.index(f.name) != i {
			return fmt.Errorf("two columns are called %q; rename one", f.name)
		}
	}
	return r.checkChosen(h.columns)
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
		return fmt.Errorf("%w: it begins with %.60q; %s", ErrUnknown, first, columnAdvice)
	}
	r.format(formatCSV)
	if err := r.check(&h); err != nil {
		return Position{Line: h.line}.Wrap(err)
	}
	isText := h.comma == '\t' && isTextDump(head[h.offset:])
	_, _ = in.Discard(h.offset) // head is in the buffer
	if _, err := in.ReadSlice('\n'); err != nil {
		return nil // only a header
	}
	if isText {
		return r.readTextDump(in, &h)
	}
	return r.readQuoted(in, &h)
}

// readQuoted reads the rows of CSV proper, where quotes protect separators and line breaks.
func (r *reader) readQuoted(in *bufio.Reader, h *header) error {
	var escapes backslashes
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
			return r.checkBackslashes(&escapes)
		case errors.As(err, &syntax):
			// What follows a wrong quote may be the rest of a cell, and cannot be told from a row.
			advice := "put a cell with quotes into quotes, and double those in it"
			if h.comma == '\t' {
				advice += "; export a database's text format as CSV instead"
			}
			return Position{Line: h.line + syntax.StartLine}.Wrap(fmt.Errorf("%w in line %d; %s", syntax.Err, h.line+syntax.Line, advice))
		case err != nil:
			return err
		}
		line, _ = rows.FieldPos(0)
		line += h.line
		if h.comma == '\t' {
			escapes.note(line, cells)
		}
		if err := r.cells(Position{Line: line}, h, cells); err != nil {
			return err
		}
	}
}

// cells adds a row of cells to the table.
func (r *reader) cells(at Position, h *header, cells []string) error {
	o, err := h.object(cells)
	switch {
	case err != nil:
		return r.problem(at, err)
	case o == nil:
		return nil
	}
	return r.row(at, 0, r.withoutNulls(o), fromCSV)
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
