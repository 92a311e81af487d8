// Package idfile reads and writes files with one context id per line. fastpaca purge writes them,
// and fastpaca restore reads them.
//
// An id has no control characters, but may begin with "#" or end with a space. So nothing is quoted
// or trimmed, and there are no comments.
package idfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/fastpaca/context-store/cluster/backup"
)

// Read returns the ids in r. It skips empty lines, and accepts any line ends and byte-order marks.
func Read(r io.Reader) (ids []string, _ error) {
	lines := bufio.NewScanner(transform.NewReader(r, unicode.BOMOverride(transform.Nop)))
	lines.Split(scanLine)
	for number := 1; lines.Scan(); number++ {
		id := lines.Text()
		if id == "" {
			continue
		}
		if backup.CheckID(id) != nil {
			return nil, fmt.Errorf("line %d (%.40q) is not a context id; the file must have one id per line", number, id)
		}
		ids = append(ids, id)
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return nil, errors.New("a line is too long for a context id; the file must have one id per line")
	}
	return ids, lines.Err()
}

// scanLine is bufio.ScanLines that also ends a line at a bare CR, which spreadsheets write on a Mac.
func scanLine(data []byte, atEOF bool) (advance int, line []byte, err error) {
	end := bytes.IndexAny(data, "\r\n")
	if end >= 0 && data[end] == '\r' && end+1 < len(data) && data[end+1] != '\n' {
		return end + 1, data[:end], nil
	}
	return bufio.ScanLines(data, atEOF)
}

// ReadFile is Read for the file with this name.
func ReadFile(name string) ([]string, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // only read
	ids, err := Read(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return ids, nil
}

// Add durably adds ids to a file, which it creates if needed. The ids that the file has stay,
// because the repetition of an interrupted purge no longer finds them.
func Add(name string, ids []string) (err error) {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return write(file, ids, nil) // a pipe can be neither read back nor synced
	}
	known, err := prepareAppend(file)
	if err != nil {
		return err
	}
	if err := write(file, ids, known); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return err
	}
	syncDir(filepath.Dir(name))
	return nil
}

// prepareAppend returns the ids that a file has, and ends its last line.
func prepareAppend(file *os.File) (map[string]bool, error) {
	text, err := os.ReadFile(file.Name())
	if err != nil || len(text) == 0 {
		return nil, err
	}
	ids, err := Read(bytes.NewReader(text))
	if err != nil || !utf8.Valid(text) {
		return nil, fmt.Errorf("%s exists, and is not a list of ids in UTF-8; name another file", file.Name())
	}
	known := make(map[string]bool, len(ids))
	for _, id := range ids {
		known[id] = true
	}
	if !bytes.HasSuffix(text, []byte("\n")) {
		_, err = file.WriteString("\n")
	}
	return known, err
}

func write(w io.Writer, ids []string, except map[string]bool) error {
	out := bufio.NewWriter(w)
	for _, id := range ids {
		if !except[id] {
			fmt.Fprintln(out, id)
		}
	}
	return out.Flush()
}

// syncDir makes the name of a new file durable, where the file system and its permissions allow it.
func syncDir(name string) {
	dir, err := os.Open(name)
	if err == nil {
		_ = dir.Sync()
		_ = dir.Close()
	}
}
