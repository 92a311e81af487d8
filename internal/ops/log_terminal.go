package ops

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"
)

// noticeType marks the lines of Notice on their way to the terminal.
const noticeType = "notice"

// NewTerminalLogger starts a logger for a person at a terminal. Its lines are text instead of JSON,
// and Notice adds sentences of their own.
func NewTerminalLogger(sink io.Writer, level Level) *Logger {
	l := NewLogger(terminal{sink}, level)
	l.person = true
	return l
}

// IsTerminal reports whether w is a terminal. A pipe, a file and /dev/null are none.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	// Fd would make a descriptor blocking that its owner wants otherwise.
	conn, err := f.SyscallConn()
	if err != nil {
		return false
	}
	is := false
	err = conn.Control(func(fd uintptr) {
		_, err := unix.IoctlGetWinsize(int(fd), unix.TIOCGWINSZ)
		is = err == nil
	})
	return err == nil && is
}

// ForPerson reports whether a person reads the lines at a terminal.
func (l *Logger) ForPerson() bool { return l != nil && l.person }

// Notice writes a sentence for the person at the terminal, whatever the level. On a logger of JSON
// lines it does nothing: programs that read those have the events.
func (l *Logger) Notice(text string) {
	if l.ForPerson() {
		l.begin(&l.encoder, LevelError, noticeType).Send(text)
	}
}

// terminal is a sink that rewrites each JSON line of a Logger as text:
//
//	12:00:15 warning: the connections to a node are lost at=10.0.0.2:4000 id=2
//
// It gets whole lines only, as Logger writes them.
type terminal struct{ out io.Writer }

func (t terminal) Write(p []byte) (int, error) {
	console := zerolog.ConsoleWriter{Out: t.out, NoColor: true, PartsOrder: []string{zerolog.MessageFieldName}, FormatPrepare: makeSentence}
	for line := range bytes.Lines(p) {
		if _, err := console.Write(line); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// makeSentence replaces the fields that every line has, and its error, by the text before the others.
func makeSentence(fields map[string]any) error {
	take := func(key string) string {
		text, _ := fields[key].(string)
		delete(fields, key)
		return printable(text)
	}
	at, level, typ, msg, reason := take("time"), take("level"), take("type"), take("msg"), take("error")
	if typ == noticeType {
		fields[zerolog.MessageFieldName] = msg
		return nil
	}
	if level == LevelWarn.String() {
		level = "warning"
	}
	when, err := time.Parse(time.RFC3339, at)
	sentence := fmt.Sprintf("%s %s: %s", when.Local().Format(time.TimeOnly), level, cmp.Or(msg, typ))
	if reason != "" {
		sentence += ": " + reason
	}
	fields[zerolog.MessageFieldName] = sentence
	return err
}

// printable returns v as one line without control characters: a client must not be able to forge a
// line or to steer the terminal.
func printable(v string) string {
	var b strings.Builder
	for _, r := range strings.ReplaceAll(strings.TrimSpace(v), "\n", "; ") {
		if strconv.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}
