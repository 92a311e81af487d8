package chatfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// The text format of PostgreSQL's COPY and of mysql --batch looks like tab-separated CSV. But it
// has no quotes: a backslash escapes tabs and line breaks, and \N is NULL.

var (
	nullCell   = regexp.MustCompile(`(?m)(^|\t)\\N(\t|\r?$)`)
	quotedCell = regexp.MustCompile(`(?m)(^|\t)"([^\t\n]*""|[^\t\n"]*\r?\n)`)
	unescaper  = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r", `\t`, "\t", `\b`, "\b", `\f`, "\f", `\v`, "\v")
)

// isTextDump reports whether a tab-separated file is certainly in the text format.
func isTextDump(head []byte) bool {
	return nullCell.Match(head) && !quotedCell.Match(head)
}

// readTextDump reads the rows of a file in the text format.
func (r *reader) readTextDump(in io.Reader, h *header) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, recordMax)
	at := Position{Line: h.line + 1}
	for ; lines.Scan() && lines.Text() != `\.`; at.Line++ { // \. ends the data
		cells := strings.Split(lines.Text(), "\t")
		for i, cell := range cells {
			if cell == `\N` {
				cells[i] = ""
				continue
			}
			if hasBareBackslash(cell) {
				return at.Wrap(errors.New(`the file has \N for NULL, but also a backslash that is not escaped; export it as CSV with commas`))
			}
			cells[i] = unescaper.Replace(cell)
		}
		if err := r.cells(at, h, cells); err != nil {
			return err
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return at.Wrap(fmt.Errorf("the row is longer than %d MiB", recordMax>>20))
	}
	return lines.Err()
}

// hasBareBackslash reports whether cell has a backslash that the text format would not write.
func hasBareBackslash(cell string) bool {
	for i := 0; i < len(cell); i++ {
		if cell[i] != '\\' {
			continue
		}
		i++
		if i == len(cell) || !strings.ContainsRune(`\nrtbfv`, rune(cell[i])) {
			return true
		}
	}
	return false
}

// backslashes collects the evidence on whether a tab-separated file is in the text format after
// all: a dump without NULL in its first rows cannot be told from CSV by its beginning.
type backslashes struct {
	escapeLine int  // the first with a possible escape; 0 if there is none
	literal    bool // a cell has what the text format would have escaped
}

func (b *backslashes) note(line int, cells []string) {
	for _, cell := range cells {
		switch {
		case cell == `\N`:
		case strings.ContainsAny(cell, "\t\n") || hasBareBackslash(cell):
			b.literal = true
		case b.escapeLine == 0 && strings.Contains(cell, `\`):
			b.escapeLine = line
		}
	}
}

func (r *reader) checkBackslashes(b *backslashes) error {
	if b.escapeLine == 0 || b.literal || r.chosen(meansContent) {
		return nil
	}
	return Position{Line: b.escapeLine}.Wrap(errors.New(`a backslash, as in \n, may be an escape of a database's text format; ` +
		`export the table as CSV with commas, or keep the backslashes with --column content=NAME`))
}
