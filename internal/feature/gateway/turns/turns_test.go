package turns

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/convtest"
	"github.com/fastpaca/context-store/internal/message"
)

// parse turns words into messages: capitals are replies, "sys" is a system message, "tool" a call
// and its result, "-" a removed message and "x" a purged one.
func parse(words string) (list [][]byte) {
	for word := range strings.FieldsSeq(words) {
		role := "user"
		if word == "tool" {
			list = append(list, []byte(`{"role":"assistant","content":"Wait","tool_calls":[{"id":"c","type":"function"}]}`),
				[]byte(`{"role":"tool","tool_call_id":"c","content":"17"}`))
			continue
		} else if word == "sys" {
			role = "system"
		} else if word[0] >= 'A' && word[0] <= 'Z' {
			role = "assistant"
		}
		list = append(list, fmt.Appendf(nil, `{"role":%q,"content":%q}`, role, word))
	}
	return list
}

func history(stored [][]byte, reads *int) func() (Stored, bool) {
	place := len(stored) + 1
	return func() (m Stored, ok bool) {
		for place--; place > 0; place-- {
			erased := strings.Contains(string(stored[place-1]), `"x"`)
			if !erased && !strings.Contains(string(stored[place-1]), `"-"`) {
				m.JSON, m.Place = stored[place-1], uint64(place)
				break
			}
			if m.Hidden++; erased {
				m.Erased++
			}
		}
		*reads++
		return m, true
	}
}

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		name, stored, sent, fresh string
		cut                       uint64
		Options
	}{
		{name: "first turn", sent: "a A b", fresh: "a A b"},
		{name: "only new", stored: "a A", sent: "b", fresh: "b"},
		{name: "the same question again", stored: "a A", sent: "a", fresh: "a"},
		{name: "whole history", stored: "sys a A b B", sent: "a A b B c", fresh: "c"},
		{name: "sliding history", stored: "a A b B", sent: "b B c", fresh: "c"},
		{name: "begins with the last reply", stored: "a A b B", sent: "B c", fresh: "c"},
		{name: "begins with an older reply", stored: "a A b B", sent: "A c", fresh: "A c"},
		{name: "greeting", stored: "G a A", sent: "G a A b", fresh: "b"},
		{name: "periodic", stored: "a A a A", sent: "a A a A a", fresh: "a"},
		{name: "client has more", stored: "a OK", sent: "a OK b OK c", fresh: "b OK c"},
		{name: "tool steps", stored: "a tool A", sent: "a tool A b", fresh: "b"},
		{name: "hidden tool steps", stored: "a tool A b tool tool B", sent: "a A b B c", fresh: "c"},
		{name: "hidden calls", stored: "a tool A", sent: "a Wait A b", fresh: "b"},
		{name: "regenerate with hidden tool steps", stored: "a tool A b tool B", sent: "a A b", cut: 6},
		{name: "regenerate", stored: "a A b B", sent: "a A b", cut: 4},
		{name: "edit", stored: "a OK b OK c OK", sent: "a OK d", fresh: "d", cut: 3},
		{name: "edit during another turn", stored: "a A b B", sent: "a A c", fresh: "c", Options: Options{Overlapped: true}},
		{name: "question stored by the application", stored: "a A b", sent: "b"},
		{name: "note of another writer", stored: "a A note", sent: "a A b", fresh: "b"},
		{name: "reply of another writer", stored: "a A Note", sent: "a A b", fresh: "b"},
		{name: "client has less of a stopped reply", stored: "a Half", sent: "a Ha b", fresh: "Ha b", cut: 2},
		{name: "client drops a stopped reply", stored: "a Half", sent: "a b", fresh: "b"},
		{name: "constant preamble", stored: "doc a A", sent: "doc b", fresh: "doc b"},
		{name: "prefill", stored: "a P A", sent: "a P", fresh: "a P"},
		{name: "paused reply", stored: "a A", sent: "a A"},
		{name: "lost response", stored: "a A b B", sent: "b", cut: 4, Options: Options{Retry: true}},
		{name: "retry of another request", stored: "a A", sent: "b", fresh: "b", Options: Options{Retry: true}},
		{name: "removed in between", stored: "a A - B", sent: "a A b B c", fresh: "c"},
		{name: "after a regenerate", stored: "a A b - B", sent: "a A b B c", fresh: "c"},
		{name: "purged at the end", stored: "a A x x", sent: "a A b B c", fresh: "c"},
		{name: "all purged", stored: "x x", sent: "a A b", fresh: "b"},
		{name: "purged, and not resent", stored: "a A x x", sent: "a A c", fresh: "c"},
		{name: "another conversation", stored: "a A", sent: "b B c", fresh: "b B c"},
	} {
		sent := parse(c.sent)
		first, cut := Match(sent, history(parse(c.stored), new(int)), c.Options)
		require.Equal(t, fmt.Sprintf("%s %d", parse(c.fresh), c.cut), fmt.Sprintf("%s %d", sent[first:], cut), c.name)
	}
}

func TestMatchReadsOnlyTheEnd(t *testing.T) {
	var words string
	for i := range 1000 {
		words += fmt.Sprintf("q%d A%d ", i, i)
	}
	reads := 0
	first, cut := Match(parse(words+"next"), history(parse(words), &reads), Options{})
	require.Equal(t, "2000 0", fmt.Sprint(first, cut))
	require.LessOrEqual(t, reads, 2*certain)
}

func TestFingerprintIgnoresSpelling(t *testing.T) {
	seen := map[uint64]bool{0: true}
	for _, same := range [][]string{
		{`{"role":"user","content":"é"}`, `{"seq":1,"content":[{"type":"text","text":"\u00e9\n","cache_control":{}}],"role":"user"}`,
			`{"id":"msg_1","type":"message","role":"user","content":[{"type":"input_text","text":"é"}]}`},
		{`{"role":"assistant","content":"é","refusal":null}`, `{"role":"assistant","content":"<think>hm</think> é"}`,
			`{"role":"assistant","content":[{"type":"thinking","thinking":"hm","signature":"s"},{"type":"text","text":"é"}]}`},
		{`{"role":"assistant","content":null,"tool_calls":[{"id":"c","type":"function","function":{"name":"f","arguments":"{}"}}]}`,
			`{"type":"function_call","call_id":"c","name":"f","arguments":"{ }"}`},
		{`{"role":"tool","tool_call_id":"c","content":"17"}`, `{"type":"function_call_output","id":"fco_1","call_id":"c","output":"17"}`,
			`{"role":"user","content":[{"type":"tool_result","tool_use_id":"c","content":[{"type":"text","text":"17"}]}]}`},
		{`{"role":"tool","tool_call_id":"c","content":"18"}`},
		{`{"role":"user","content":[{"type":"image_url","image_url":{"url":"https://example.com/1"}}]}`},
		{`{"role":"user","content":[{"type":"image_url","image_url":{"url":"https://example.com/2"}}]}`},
	} {
		var f fingerprinter
		want, _ := f.of([]byte(same[0]))
		require.False(t, seen[want], same[0])
		seen[want] = true
		for _, other := range same[1:] {
			got, _ := f.of([]byte(other))
			require.Equal(t, want, got, other)
		}
	}
}

func TestSameMessagesHaveOneFingerprint(t *testing.T) {
	var f fingerprinter
	for _, sample := range convtest.Samples() {
		respelled := []byte(message.Canonical(sample.Message))
		require.True(t, message.Same(sample.Stored(), respelled), sample.Name)
		stored, _ := f.of(sample.Stored())
		sent, _ := f.of(respelled)
		require.Equal(t, stored, sent, sample.Name)
	}
}

func TestLocks(t *testing.T) {
	var l Locks
	now := time.Now()
	lock := func(key string, begin bool) string { return fmt.Sprint(l.Lock("c", key, begin, now)) }
	require.Equal(t, "false true", lock("a", true))
	l.Unlock("c", "b")
	require.Equal(t, "true false", lock("b", true))
	now = now.Add(Lease)
	require.Equal(t, "false true", lock("b", true), "the lease has expired")
	l.Unlock("c", "b")
	require.Equal(t, "false false", lock("a", false), "it has the lock again, but not since it began")
	for digest := range uint64(2 * maxFailures) {
		l.NoteFailure("c", digest, false, now)
	}
	require.Len(t, l.failures, maxFailures)
}

func FuzzRequest(f *testing.F) {
	f.Add((&Request{Format: "openai", Instructions: parse("sys"), Input: [][]byte{[]byte("{\n}")}}).Encode())
	f.Fuzz(func(t *testing.T, body []byte) {
		r, err := DecodeRequest(body)
		if err != nil {
			return
		}
		again, err := DecodeRequest(r.Encode())
		require.NoError(t, err)
		require.Equal(t, r.Input, again.Input)
		first, _ := Match(r.Input, history(r.Instructions, new(int)), Options{})
		require.LessOrEqual(t, first, len(r.Input))
	})
}

func TestSkippingIsBounded(t *testing.T) {
	// The sent call equals the newest stored one, and the steps before that one go on and on.
	call, reads := parse("tool")[0], 0
	m := matcher{skipped: maxSkipped - 100}
	m.sent = entries{print: new(fingerprinter), older: history([][]byte{parse("q")[0], call}, new(int))}
	m.stored = entries{print: new(fingerprinter), older: func() (Stored, bool) {
		reads++
		return Stored{JSON: call, Place: 1}, reads < 1000
	}}
	require.Equal(t, 1, m.evidence(0, 0))
	require.InDelta(t, 100, reads, 5)
}
