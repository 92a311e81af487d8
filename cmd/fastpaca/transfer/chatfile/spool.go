package chatfile

import (
	"fmt"
	"os"
)

// spoolBuffer is how much text a spool holds before it writes to its file.
const spoolBuffer = 1 << 20

// spool holds the texts of messages until their order is known.
type spool struct {
	// inMemory is for the messages of one record, which recordMax bounds.
	inMemory bool
	file     *os.File
	written  int64  // to the file
	buf      []byte // what follows
}

// add stores the text of r, and notes its place in r.
func (s *spool) add(r *row, text []byte) error {
	r.offset, r.size = s.written+int64(len(s.buf)), int32(len(text))
	s.buf = append(s.buf, text...)
	if s.inMemory || len(s.buf) < spoolBuffer {
		return nil
	}
	if s.file == nil {
		file, err := os.CreateTemp("", "fastpaca-")
		if err != nil {
			return spoolError(err)
		}
		s.file = file
		if err := os.Remove(file.Name()); err != nil { // no crash leaves messages behind
			return spoolError(err)
		}
	}
	_, err := s.file.Write(s.buf)
	s.written += int64(len(s.buf))
	s.buf = s.buf[:0]
	return spoolError(err)
}

// read returns a text. It is valid until the next add.
func (s *spool) read(offset int64, size int) ([]byte, error) {
	if offset >= s.written {
		return s.buf[offset-s.written:][:size], nil
	}
	text := make([]byte, size)
	_, err := s.file.ReadAt(text, offset)
	return text, spoolError(err)
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close() // it has no name
	}
}

func spoolError(err error) error {
	if err != nil {
		err = fmt.Errorf("sorting the messages needs a temporary file of their size; set TMPDIR to a place with room: %w", err)
	}
	return err
}
