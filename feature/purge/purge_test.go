package purge

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

func TestReceiptIDs(t *testing.T) {
	r := Receipt{Count: 10_000, PurgedMs: 1769256015120, throughMs: 1769256015100}
	const id = "purge_kE6QqoH_vjP8qYH_vjND5NlKvc2Txw" // users keep ids, so this must stay readable
	require.Equal(t, id, r.ID("store"))
	got, ok := ParseID(id, "store")
	require.True(t, ok)
	require.Equal(t, r, got)
	_, ok = ParseID(id, "restored store")
	require.False(t, ok)
	for i := range id {
		for _, bad := range []string{id[:i], id[:i] + "~" + id[i+1:], id[:i] + string(id[i]^1) + id[i+1:]} {
			_, ok = ParseID(bad, "store")
			require.False(t, ok, bad)
		}
	}
}

// FuzzParse checks that an accepted request has exactly the filter that encoding/json sees.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		` {"metadata":{"user":"u\u00377","n":1.0,"b":true},"prefix":"p","status":"active","dry_run":true}`,
		`{"metadata":{"user":"a","user":"b"}}`, `{"metadata":{}}`, `[]`, ``,
		`{"updated_before":"2020-01-24"}`, `{"updated_before":"2020-01-24t12:00:00.0009+02:00"}`, `{"updated_before":"2020-01-24","metadata":{}}`,
		`{"updated_before":"2020-01-24","except_metadata":{"a":true,"b":[ 1, "x" ]}}`, `{"context_id":"c","dry_run":true}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		r, err := Parse(body, time.Now())
		if err != nil {
			return
		}
		var want struct {
			Metadata       map[string]json.RawMessage
			Prefix, Status string
			DryRun         bool           `json:"dry_run"`
			Before         *string        `json:"updated_before"`
			Except         map[string]any `json:"except_metadata"`
		}
		decoder := json.NewDecoder(bytes.NewReader(body))
		decoder.UseNumber()
		require.NoError(t, decoder.Decode(&want))
		exceptions := []state.Pair{}
		for name, value := range want.Except {
			values, isArray := value.([]any)
			if !isArray {
				values = []any{value}
			}
			for _, v := range values {
				exceptions = append(exceptions, state.Pair{Name: []byte(name), Value: fmt.Append(nil, v)})
			}
		}
		require.ElementsMatch(t, exceptions, r.exceptions)
		require.Equal(t, []any{want.Prefix, want.Status, want.DryRun}, []any{r.prefix, r.status, r.DryRun})
		require.Equal(t, want.Before != nil, r.HasAge())
		if r.contextID != "" {
			require.True(t, r.DryRun)
		} else if want.Before == nil || want.Metadata != nil {
			require.NotEmpty(t, r.pairs)
		}
		if want.Before != nil {
			before, err := time.Parse(time.DateOnly, *want.Before)
			if err != nil {
				before, err = time.Parse(time.RFC3339, strings.ToUpper(*want.Before))
			}
			require.NoError(t, err)
			require.Equal(t, before.UnixMilli(), r.cutoffMs)
		}
		require.Len(t, r.pairs, len(want.Metadata))
		for _, p := range r.pairs {
			text := string(want.Metadata[string(p.Name)])
			if text[0] == '"' {
				require.NoError(t, json.Unmarshal([]byte(text), &text))
			}
			require.Equal(t, text, string(p.Value))
		}
	})
}
