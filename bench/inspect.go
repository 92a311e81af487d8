package main

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// parkSoon is how soon contexts leave memory here: a scenario need not wait for the five
	// minutes of the default.
	parkSoon = "FASTPACA_PARK_AFTER_MS=4000"
	// idleWait bounds the wait until all contexts are on disk only.
	idleWait = 3 * time.Minute
)

// awaitParked waits until n contexts are on disk only and no snapshot is being written.
func (b *bench) awaitParked(s *server, n int) error {
	parked := 0.0
	for deadline := time.Now().Add(idleWait); time.Now().Before(deadline); time.Sleep(time.Second) {
		m, err := b.call(s, http.MethodGet, "/metrics", nil, http.StatusOK)
		if err != nil {
			return err
		}
		if parked, _ = sampleSum(string(m), "fastpaca_shard_contexts_parked"); int(parked) >= n {
			return b.settle(s, idleWait)
		}
		b.prog.Note("%d thousand on disk only", int(parked)/1000)
	}
	return fmt.Errorf("%.0f of %d contexts are on disk only after %v", parked, n, idleWait)
}

// settle waits until s takes no snapshot and writes no log for half a second, at most limit; then
// all dirty pages go to the device.
func (b *bench) settle(s *server, limit time.Duration) error {
	last, quiet := -1.0, 0
	for deadline := time.Now().Add(limit); time.Now().Before(deadline) && quiet < 5; time.Sleep(100 * time.Millisecond) {
		m, err := b.call(s, http.MethodGet, "/metrics", nil, http.StatusOK)
		if err != nil {
			return err
		}
		log, _ := sampleSum(string(m), "fastpaca_wal_bytes_total")
		snaps, _ := sampleSum(string(m), "fastpaca_shard_snapshot_bytes_total")
		quiet++
		if log+snaps != last {
			last, quiet = log+snaps, 0
		}
	}
	syscall.Sync()
	return nil
}

// sampleSum adds up all samples of a series in Prometheus text; ok is false if there is none.
func sampleSum(text, name string) (sum float64, ok bool) {
	for line := range strings.Lines(text) {
		rest, found := strings.CutPrefix(line, name)
		if !found || rest == "" || (rest[0] != ' ' && rest[0] != '{') {
			continue
		}
		f := strings.Fields(rest[strings.LastIndexByte(rest, '}')+1:])
		if len(f) == 0 {
			continue
		}
		if v, err := strconv.ParseFloat(f[0], 64); err == nil {
			sum, ok = sum+v, true
		}
	}
	return sum, ok
}

// checkRun fails unless body holds exactly n messages in order, from first on. It looks only at
// their beginnings, where the server writes "seq".
func checkRun(body []byte, first, n int) error {
	mark := []byte(`{"seq":`)
	if got := bytes.Count(body, mark); got != n {
		return fmt.Errorf("%d messages, want %d: %.200s", got, n, body)
	}
	rest := body
	for want := first; want < first+n; want++ {
		at := bytes.Index(rest, mark)
		rest = rest[at+len(mark):]
		end := bytes.IndexByte(rest, ',')
		if end < 0 || string(rest[:end]) != strconv.Itoa(want) {
			return fmt.Errorf("message %.20s, want seq %d", rest, want)
		}
	}
	return nil
}
