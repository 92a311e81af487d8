package message

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type trimmedWindow struct {
	System   json.RawMessage
	Messages []json.RawMessage
	Kept     int
	ID       string `json:"window_id"`
}

// trimWindow returns the response for a window of these messages, to a caller that holds since.
func trimWindow(t testing.TB, since string, messages []string) (w trimmedWindow) {
	d := NewDelta([]byte(since))
	defer d.Release()
	const before = `{"seq":1,"window":`
	open := before + `{"system":[{"messages":[1]}],"messages":[` + strings.Join(messages, ",") + `],"used_tokens":1`
	body := d.AppendFields(d.Trim([]byte(open), len(before)))
	require.NoError(t, json.Unmarshal(append(body[len(before):], '}'), &w), "%s", body)
	require.JSONEq(t, `[{"messages":[1]}]`, string(w.System))
	require.Len(t, w.Messages, len(messages)-w.Kept)
	for i, m := range w.Messages {
		require.Equal(t, messages[w.Kept+i], string(m))
	}
	return w
}

func numberedMessages(n int) (messages []string) {
	for i := range n {
		messages = append(messages, fmt.Sprintf(`{"n":%d}`, i))
	}
	return messages
}

func TestDeltaResendsAtMostTwiceTheChangedEnd(t *testing.T) {
	held := numberedMessages(100)
	id := trimWindow(t, "", held).ID
	require.Equal(t, 100, trimWindow(t, id, held).Kept)
	require.Equal(t, 100, trimWindow(t, id, numberedMessages(103)).Kept)
	require.Zero(t, trimWindow(t, id, nil).Kept)
	for first := range held {
		edited := slices.Clone(held)
		edited[first] = `{"n":"edited"}`
		for _, next := range [][]string{edited, held[:first], slices.Delete(slices.Clone(held), first, first+1)} {
			kept := trimWindow(t, id, next).Kept
			require.LessOrEqual(t, kept, first)
			require.LessOrEqual(t, 100-kept, 2*(100-first))
		}
	}
}

// Nodes of two builds must agree on ids, or each read during an upgrade is a full one.
func TestWindowIDIsStable(t *testing.T) {
	require.Equal(t, "AQOOtzLzkeQ16Aoevw0UZjApgjiNRmYNFJg", trimWindow(t, "", numberedMessages(3)).ID)
	require.Less(t, len(trimWindow(t, "", numberedMessages(20_000)).ID), 128)
}

func FuzzWindowID(f *testing.F) {
	held := numberedMessages(5)
	id := trimWindow(f, "", held).ID
	for _, seed := range []string{"", "=", "AQ", "Af__________AQ", id, id[:20], id + "AA", "B" + id[1:], strings.Repeat("A", 500)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, since string) {
		require.Zero(t, trimWindow(t, since, []string{`{"other":1}`, `{"other":2}`}).Kept)
		if len(since) < len(id)/4 {
			require.Zero(t, trimWindow(t, since, held).Kept)
		}
	})
}
