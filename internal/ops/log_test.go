package ops

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/logtest"
	"github.com/stretchr/testify/require"
)

func TestLogLinesAreJSON(t *testing.T) {
	var sink logtest.Buffer
	l := NewLogger(&sink, LevelInfo)
	l.now = func() time.Time { return time.Date(2025, 1, 24, 12, 0, 15, 120e6, time.UTC) }
	l.Line(LevelDebug, "hidden").Send("below the level")
	l.Line(LevelInfo, "snapshot").Str("context_id", "a\"b\n\x00\u2028é").Bytes("raw", []byte{0xff, 'x'}).
		Uint("seq", 42).Int("delta", -1).Bool("ok", true).Dur("took_ms", 1500*time.Microsecond).
		Err(errors.New("no")).Err(nil).Send("taken")
	l.Func()(LevelError, "boxed", "with kv", "a", 1, "b", "two", "c", time.Second, "d", errors.New("e"), "f", 1.5, "odd")
	l.Close()

	got := sink.Lines(t)
	require.Equal(t, []map[string]any{
		{"time": "2025-01-24T12:00:15.120Z", "level": "info", "type": "snapshot", "context_id": "a\"b\n\x00\u2028é",
			"raw": "\ufffdx", "seq": 42.0, "delta": -1.0, "ok": true, "took_ms": 1.5, "error": "no", "msg": "taken"},
		{"time": "2025-01-24T12:00:15.120Z", "level": "error", "type": "boxed", "a": 1.0, "b": "two", "c": 1000.0,
			"d": "e", "f": "1.5", "msg": "with kv"},
	}, got)
	require.Equal(t, 2, strings.Count(sink.String(), "\n"), "no value may break a line")
	require.NotContains(t, sink.String(), "\u2028", "nor in a log viewer")
	require.True(t, strings.HasPrefix(sink.String(), `{"time":"2025-01-24T12:00:15.120Z","level":"info","type":"snapshot",`))
	require.Contains(t, sink.String(), `"c":1000.000,`, "a log stack must not take a duration for an integer")
}

func TestLogLineIsBounded(t *testing.T) {
	var sink logtest.Buffer
	l := NewLogger(&sink, LevelDebug)
	e := l.Line(LevelInfo, "long")
	for range 10 {
		e.Str("v", strings.Repeat("\x01", 3000)) // six bytes each when escaped
	}
	for range 2000 {
		e.Uint("n", 1)
	}
	e.Send("end")
	l.Close()
	require.Less(t, len(sink.String()), logLineMax+200)
	require.Equal(t, true, sink.Lines(t)[0]["truncated"])
}

func TestLongLineKeepsWhatFits(t *testing.T) {
	var sink logtest.Buffer
	l := NewLogger(&sink, LevelInfo)
	long := strings.Repeat("x", 2*logValueMax)
	l.Line(LevelInfo, "long").Str("first", long).Bytes("second", []byte(long)).Str("short", `a,"b`).Send("end")
	l.Line(LevelInfo, "cut").Str("value", long[:logValueMax-1]+"é").Send("")
	l.Line(LevelInfo, "wordy").Uint("seq", 1).Send(long)
	l.Close()

	lines := sink.Lines(t)
	for _, line := range lines {
		delete(line, "time")
	}
	require.Equal(t, []map[string]any{
		{"level": "info", "type": "long", "first": long[:logValueMax], "short": `a,"b`, "truncated": true, "msg": "end"},
		{"level": "info", "type": "cut", "value": long[:logValueMax-1] + "\ufffd", "msg": ""},
		{"level": "info", "type": "wordy", "seq": 1.0, "msg": long},
	}, lines)
}

func isDrained(l *Logger) bool {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	return l.queue.lines == 0
}

func TestCloseGivesUpOnABlockedSink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sink := &stuckSink{open: make(chan struct{})}
		defer close(sink.open)
		l := NewLogger(sink, LevelInfo)
		l.Line(LevelInfo, "stuck").Send("x")
		began := time.Now()
		l.Close()
		require.Equal(t, logCloseWait, time.Since(began))
	})
}

// writesSink records each write, and fails it.
type writesSink struct{ writes []string }

func (s *writesSink) Write(p []byte) (int, error) {
	s.writes = append(s.writes, string(p))
	return 0, errors.New("broken pipe")
}

func TestBacklogIsWrittenInWholeLines(t *testing.T) {
	var sink writesSink
	q := lineQueue{sink: &sink, sinkMu: new(sync.Mutex)}
	line := strings.Repeat("x", 999) + "\n"
	q.write([]byte(strings.Repeat(line, 100)))
	require.Equal(t, []string{strings.Repeat(line, 66), strings.Repeat(line, 34)}, sink.writes)
	require.EqualValues(t, 2, q.writeErrors.Load())
}

// stuckSink blocks until it is opened.
type stuckSink struct {
	logtest.Buffer
	open chan struct{}
}

func (s *stuckSink) Write(p []byte) (int, error) { <-s.open; return s.Buffer.Write(p) }

func TestLogNeverBlocksAndCountsWhatItDrops(t *testing.T) {
	sink := &stuckSink{open: make(chan struct{})}
	l := NewLogger(sink, LevelInfo)
	const sent = 4 * logQueue
	for range sent {
		l.Line(LevelInfo, "flood").Send("x")
	}
	dropped := l.Dropped()
	require.Greater(t, dropped, uint64(0))
	close(sink.open)
	require.Eventually(t, func() bool { return isDrained(l) }, 10*time.Second, time.Millisecond)
	l.Line(LevelInfo, "after").Send("x") // the writer may have slept through the drops
	l.Close()

	flood, told := 0, 0.0
	for _, m := range sink.Lines(t) {
		switch m["type"] {
		case "flood":
			flood++
		case "log_dropped":
			told += m["count"].(float64)
		}
	}
	require.Equal(t, sent, flood+int(dropped))
	require.Equal(t, float64(dropped), told)
}

func TestLogNilAndClosed(t *testing.T) {
	var l *Logger
	require.False(t, l.Enabled(LevelError))
	l.Line(LevelError, "x").Str("a", "b").Uint("c", 1).Err(errors.New("e")).Send("nothing")
	l.Func()(LevelError, "x", "nothing", "k", "v")
	appended(l)
	l.Close()
	require.Zero(t, l.Dropped())

	l = NewLogger(&logtest.Buffer{}, LevelInfo)
	l.Close()
	l.Close()
	l.Line(LevelInfo, "late").Send("lost, without harm")
}

func TestParseLevel(t *testing.T) {
	for s, want := range map[string]Level{"debug": LevelDebug, "INFO": LevelInfo, "Warn": LevelWarn, "error": LevelError} {
		got, err := ParseLevel(s)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	_, err := ParseLevel("verbose")
	require.ErrorContains(t, err, "debug, info, warn or error")
}

// appended logs a line as a request does.
func appended(l *Logger) {
	l.Line(LevelDebug, "append").Str("context_id", "support-123").Uint("seq", 1).Int("count", 1).Send("appended")
}

// TestAuditLogAccountsForEveryLine: each line is written by Close, or reported as dropped.
func TestAuditLogAccountsForEveryLine(t *testing.T) {
	sink := &stuckSink{open: make(chan struct{})}
	l := NewLogger(sink, LevelError)
	defer l.Close()
	audit := l.Audit()
	const sent = 2*auditQueue + 5000 // the stuck writer may hold a full queue too
	for range sent {
		audit.Line(LevelInfo, "purge").Send("")
	}
	close(sink.open)
	audit.Close()
	<-audit.queue.done
	written, dropped := 0.0, 0.0
	for _, m := range sink.Lines(t) {
		if m["type"] == "audit_dropped" {
			dropped += m["count"].(float64)
		} else {
			written++
		}
	}
	require.Positive(t, dropped)
	require.EqualValues(t, sent, written+dropped)
}
