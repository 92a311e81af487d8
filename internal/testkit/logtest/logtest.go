// Package logtest captures log output in tests.
package logtest

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"
)

// Buffer is a writer that can be read while another goroutine writes to it.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write appends p to the buffer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Lines decodes each line written so far, and fails the test if one is not a JSON object.
func (b *Buffer) Lines(t testing.TB) (lines []map[string]any) {
	t.Helper()
	for line := range strings.Lines(b.String()) {
		var fields map[string]any
		if err := json.Unmarshal([]byte(line), &fields); err != nil {
			t.Fatalf("%v: %s", err, line)
		}
		lines = append(lines, fields)
	}
	return lines
}
