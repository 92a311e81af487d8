package ops

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/logtest"
	"github.com/stretchr/testify/require"
)

func TestTerminalLinesAreText(t *testing.T) {
	var sink logtest.Buffer
	l := NewTerminalLogger(&sink, LevelWarn)
	noon := time.Date(2025, 1, 24, 12, 0, 15, 120e6, time.Local)
	l.now = func() time.Time { return noon }
	l.Notice("Fastpaca serves http://127.0.0.1:4000")
	say := l.Func()
	say(LevelInfo, "snapshot", "below the level")
	say(LevelWarn, "peer_lost", "the connections to a node are lost", "id", 2, "at", "10.0.0.2:4000", "silent", "a:1 b:1", "none", "", "ok", true)
	say(LevelError, "stopped", "the node cannot run", "error", errors.Join(errors.New("port in use"), errors.New("disk full")).Error())
	say(LevelError, "no_sentence", "")
	say(LevelWarn, "forged", "a\x1b[2Jb", "id", "x\n12:00:15 error: y", "rtl", "\u202e", "é", "ü")
	l.Close()
	require.Equal(t, strings.Join([]string{
		"Fastpaca serves http://127.0.0.1:4000",
		`12:00:15 warning: the connections to a node are lost at=10.0.0.2:4000 id=2 none= ok=true silent="a:1 b:1"`,
		"12:00:15 error: the node cannot run: port in use; disk full",
		"12:00:15 error: no_sentence",
		`12:00:15 warning: a\x1b[2Jb id="x\n12:00:15 error: y" rtl="\u202e" é="ü"`,
		"",
	}, "\n"), sink.String())
}

// A notice is for people: where programs read the log it changes nothing.
func TestNoticeIsForTerminals(t *testing.T) {
	var sink logtest.Buffer
	l := NewLogger(&sink, LevelDebug)
	l.Notice("hello")
	l.Close()
	require.Empty(t, sink.String())
	(*Logger)(nil).Notice("hello")

	l = NewTerminalLogger(&sink, LevelError)
	l.Notice("hello")
	l.Close()
	require.Equal(t, "hello\n", sink.String())
}

func TestPipesFilesAndBuffersAreNoTerminals(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer r.Close()
	defer w.Close()
	null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer null.Close()
	file, err := os.Create(t.TempDir() + "/log")
	require.NoError(t, err)
	defer file.Close()
	for _, sink := range []io.Writer{w, null, file, &logtest.Buffer{}} {
		require.False(t, IsTerminal(sink))
	}
}
