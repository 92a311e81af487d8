package ops

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

// Level is how much a log line matters.
type Level int8

// The levels, and what is logged at each. What a client sends never appears at any level: a line names the
// context, the seq, sizes and times, not the contents.
//
//	debug  one line for each request and for each stream opened or closed
//	info   life cycle: started, ready, snapshot taken, shutting down
//	warn   something was refused or given up that an operator may want to know of: slow consumer, disk full
//	error  a bug, a panic, a failing disk
const (
	LevelDebug Level = iota
	LevelInfo
	LevelWarn
	LevelError
)

var levelNames = [...]string{"debug", "info", "warn", "error"}

// String is the level as FASTPACA_LOG_LEVEL and the lines spell it.
func (v Level) String() string { return levelNames[v] }

// ParseLevel reads the value of FASTPACA_LOG_LEVEL, in any case.
func ParseLevel(s string) (Level, error) {
	for i, name := range levelNames {
		if strings.EqualFold(s, name) {
			return Level(i), nil
		}
	}
	return 0, fmt.Errorf("log level %q: must be debug, info, warn or error", s)
}

// LogFunc is a logger as the packages below take it: a line of a type with a message and key-value pairs.
// It boxes its values, so it is for events, not for each request. kv alternates string keys and values;
// strings, []byte, integers, bools, durations and errors are written as such, the rest with %v.
type LogFunc func(level Level, typ, msg string, kv ...any)

const (
	// logQueue is how many lines may wait for the sink: 8 MiB at logLineMax.
	logQueue = 1024
	// auditQueue is the same for audit lines: more than a tenth of a second of a busy node's writes.
	auditQueue = 32 << 10
	// auditLinger is the pause after each write of audit lines. Lines gather in the meantime,
	// so that a request neither wakes the writer nor costs a system call.
	auditLinger = 10 * time.Millisecond
)

// Logger writes one JSON object per line to a sink. A caller never waits for the sink (log_queue.go).
//
// All methods are safe for concurrent use and do nothing on a nil *Logger.
type Logger struct {
	level  Level
	person bool // a person reads the lines at a terminal, not a program
	now    func() time.Time

	encoder zerolog.Logger
	queue   *lineQueue
}

// NewLogger starts a logger that writes lines of at least level to sink. Close it to flush.
func NewLogger(sink io.Writer, level Level) *Logger {
	l := &Logger{level: level, now: time.Now}
	l.start(&lineQueue{sink: sink, sinkMu: new(sync.Mutex), maxLines: logQueue}, "log_dropped")
	return l
}

// Audit starts a second logger on the same sink, for the audit log. It ignores the level of l, and
// has its own queue, so that debug lines cannot displace its lines. Close it before l.
func (l *Logger) Audit() *Logger {
	if l == nil {
		return nil
	}
	audit := &Logger{level: LevelInfo, person: l.person, now: time.Now}
	audit.start(&lineQueue{sink: l.queue.sink, sinkMu: l.queue.sinkMu, maxLines: auditQueue, linger: auditLinger}, "audit_dropped")
	return audit
}

// start connects l to its queue. A line of droppedType reports the lines that the queue has dropped.
func (l *Logger) start(queue *lineQueue, droppedType string) {
	l.queue = queue
	l.encoder = zerolog.New(boundedLines{queue})
	queue.start(func(to io.Writer, dropped uint64) {
		encoder := zerolog.New(to)
		l.begin(&encoder, LevelError, droppedType).Uint("count", dropped).Send("the log sink did not keep up, lines were dropped")
	})
}

// Enabled says whether lines of level are written.
func (l *Logger) Enabled(level Level) bool { return l != nil && level >= l.level }

// Dropped is how many lines were lost because the sink did not keep up.
func (l *Logger) Dropped() uint64 {
	if l == nil {
		return 0
	}
	return l.queue.dropped.Load()
}

// Func returns l as a LogFunc, for the packages below.
func (l *Logger) Func() LogFunc {
	return func(level Level, typ, msg string, kv ...any) {
		if e := l.Line(level, typ); e != nil {
			for i := 0; i+1 < len(kv); i += 2 {
				key, _ := kv[i].(string)
				e.any(key, kv[i+1])
			}
			e.Send(msg)
		}
	}
}

// Panicked logs a panic that was caught while the node served a context, with its stack. route is the path's pattern.
func (l *Logger) Panicked(route string, id []byte, value any, stack []byte) {
	l.Line(LevelError, "panic").Str("route", route).Bytes("context_id", id).
		Str("panic", fmt.Sprint(value)).Bytes("stack", stack).Send("a request met a bug; please report it with the stack")
}

// Line begins a line, or returns nil if level is not enabled; all methods of a nil *LogLine do nothing, so
// calls can be chained without a check. typ says what kind of event this is, in snake_case, for the log stack
// to filter by.
func (l *Logger) Line(level Level, typ string) *LogLine {
	if !l.Enabled(level) {
		return nil
	}
	return l.begin(&l.encoder, level, typ)
}

// begin begins a line of any level. It names the fields itself, because zerolog's names and formats
// are global variables.
func (l *Logger) begin(encoder *zerolog.Logger, level Level, typ string) *LogLine {
	const layout = "2006-01-02T15:04:05.000Z"
	var room [len(time.RFC3339Nano)]byte // AppendFormat writes all nanoseconds, and then cuts them
	now := l.now().UTC().AppendFormat(room[:0], layout)
	return (*LogLine)(encoder.Log().Bytes("time", now).Str("level", level.String()).Str("type", typ))
}

// Close writes what is queued and stops. It gives up on a sink that blocks for longer than a second; lines
// sent after Close are lost.
func (l *Logger) Close() {
	if l != nil {
		l.queue.close()
	}
}

// WriteErrors returns how many writes to the sink have failed.
func (l *Logger) WriteErrors() uint64 {
	if l == nil {
		return 0
	}
	return l.queue.writeErrors.Load()
}
