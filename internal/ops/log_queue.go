package ops

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// logBatch bounds one write to the sink, so that two queues take turns at a slow one.
	logBatch = 64 << 10
	// logKeptBytes bounds a buffer that is reused. A larger one is left from a stall of the sink.
	logKeptBytes = 2 << 20
	// logCloseWait is how long Close waits for a sink that blocks.
	logCloseWait = time.Second
)

// lineQueue writes lines to a sink from its own goroutine, because a stalled pipe must not stall
// requests. A full queue drops lines, and reports their number once the sink accepts writes again.
//
// zerolog's diode cannot replace it: it allocates and makes a system call for each line, and a caller
// that meets another one in it writes to standard error, which may be the stalled pipe.
type lineQueue struct {
	sink     io.Writer
	sinkMu   *sync.Mutex // shared by the queues of one sink
	maxLines int
	linger   time.Duration // pause after each write

	mu      sync.Mutex
	waiting *bytes.Buffer
	lines   int // in waiting
	closed  bool

	wake chan struct{}
	done chan struct{}

	dropped, writeErrors atomic.Uint64
}

// start starts the writer. report writes the line about dropped lines.
func (q *lineQueue) start(report func(to io.Writer, dropped uint64)) {
	q.waiting = new(bytes.Buffer)
	q.wake = make(chan struct{}, 1)
	q.done = make(chan struct{})
	go q.run(report)
}

// add queues a copy of one line.
func (q *lineQueue) add(line []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.lines >= q.maxLines {
		q.dropped.Add(1)
		return
	}
	q.waiting.Write(line)
	q.lines++
	q.wakeWriter()
}

func (q *lineQueue) wakeWriter() {
	select {
	case q.wake <- struct{}{}:
	default: // it is about to wake
	}
}

func (q *lineQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.wakeWriter()
	select {
	case <-q.done:
	case <-time.After(logCloseWait):
	}
}

func (q *lineQueue) run(report func(to io.Writer, dropped uint64)) {
	defer close(q.done)
	batch := new(bytes.Buffer)
	var reported uint64
	for range q.wake {
		q.mu.Lock()
		batch, q.waiting = q.waiting, batch
		q.lines = 0
		closed := q.closed
		q.mu.Unlock()

		dropped := q.dropped.Load()
		if dropped > reported {
			report(batch, dropped-reported)
			reported = dropped
		}
		q.write(batch.Bytes())
		if closed {
			return
		}
		batch.Reset()
		if batch.Cap() > logKeptBytes {
			batch = new(bytes.Buffer)
		}
		time.Sleep(q.linger)
	}
}

// write passes lines to the sink. Each write ends with a line, since the other queue may write next.
func (q *lineQueue) write(lines []byte) {
	for len(lines) > 0 {
		end := min(len(lines), logBatch)
		end += bytes.IndexByte(lines[end-1:], '\n')
		q.sinkMu.Lock()
		_, err := q.sink.Write(lines[:end])
		q.sinkMu.Unlock()
		if err != nil {
			q.writeErrors.Add(1) // only fastpaca_log_write_errors_total can report it
		}
		lines = lines[end:]
	}
}
