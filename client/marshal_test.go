package client

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The tests with the real SDKs' replies are in examples/go-tools, whose module may require them.

// lookalike has the names of a reply, but is an application's own type.
type lookalike struct {
	Role string `json:"role"`
	JSON string `json:"-"`
}

func (l lookalike) RawJSON() string { return l.JSON }

func TestOtherValuesAreEncodedAsUsual(t *testing.T) {
	type key string
	type wrapper struct {
		*lookalike
		Count   int   `json:"count,string"`
		Omitted []any `json:"omitted,omitempty"`
		Time    time.Time
	}
	var deep any
	for range 2000 {
		deep = []any{deep}
	}
	for i, value := range []any{
		lookalike{JSON: `{"role":"user"}`},
		wrapper{},
		&wrapper{lookalike: &lookalike{Role: "user"}},
		map[key]any{"\u2028\xff\n": []any{}, "": nil, "bytes": []byte("a"), "raw": json.RawMessage(`[{}]`)},
		map[int][2]*wrapper{7: {nil, {}}},
		deep,
	} {
		want, err := json.Marshal(value)
		require.NoError(t, err)
		got, err := encode(value)
		require.NoError(t, err)
		require.Equal(t, string(want), string(got), "value %d", i)
	}
}

func TestCyclicValueFails(t *testing.T) {
	cycle := map[string]any{}
	cycle["content"] = cycle
	_, err := encode(cycle)
	require.ErrorContains(t, err, "cannot be sent")
}

func TestFilesAreSentAsBytesOrRejected(t *testing.T) {
	message := func(data any) any { return map[string]any{"content": []any{map[string]any{"data": data}}} }
	text, err := marshal(message([]byte("file")))
	require.NoError(t, err)
	require.JSONEq(t, `{"content":[{"data":"ZmlsZQ=="}]}`, string(text))
	for _, reader := range []any{bytes.NewReader([]byte("file")), bytes.NewBufferString("file"), os.Stdin} {
		_, err := marshal(message(reader))
		require.ErrorContains(t, err, "pass its content as []byte", "%T", reader)
	}
}
