package client

import (
	"bytes"
	"testing"
)

// FuzzMessage reads any JSON as a message, and gives it back byte for byte.
func FuzzMessage(f *testing.F) {
	f.Add([]byte(`{"seq":1,"role":"user","parts":[{"type":"text","text":"a"}],"inserted_at":"2026-01-24T12:00:15.120Z"}`))
	f.Add([]byte(`{"seq":"x","content":[{"text":1}],"parts":null}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var m Message
		if m.UnmarshalJSON(raw) != nil {
			return
		}
		_ = m.Text()
		if all, err := list(m); err != nil || len(all) != 1 || !bytes.Equal(all[0], raw) {
			t.Fatalf("%q became %q, %v", raw, all, err)
		}
	})
}
