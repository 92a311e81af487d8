package client

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzDecode compares the fast paths with encoding/json.
func FuzzDecode(f *testing.F) {
	deep := strings.Repeat("[", 200) + strings.Repeat("]", 200)
	for _, seed := range []string{
		` [ {"seq":1, "ro\u006ce":"user","content":"]\\\""} , {"id":7,"messages":[1]}, null ] `,
		` {"Role":"a", "role":"b", "role":null, "\ud800":1} `,
		`[{"role":"a","role":null,"id":"\ud800\u00e9"}, { "id" : "m" , "ro\u006ce" : "user" }, {"role":"b","s\u0065q":2}, {}]`,
		`[{"role":"a","token_count":3}, {"erased":true}, {"inserted_at":"2026-01-02T03:04:05Z"}]`,
		`[]`, `{}`, `null`, `[1]`, `[{}`, `[{}] x`, `{"a":1} x`, ``, `[{"a":` + deep + `}]`, "[{\"a\":\"\xff\"}]",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		requireSameDecoding(t, text, membersOf)
		requireSameDecoding(t, text, elementsOf)
		window := `{"version":3,"messages":` + text + `,"kept":2}`
		if json.Valid([]byte(window)) && !json.Valid([]byte(text)) {
			return // the text adds fields, and no server sends one twice
		}
		requireSameDecoding(t, window, decodeAs[windowResponse])
		requireSameDecoding(t, `{"seq":1,"window":`+window+`,"version":3}`, decodeAs[writeResponse])
		requireSameDecoding(t, window, decodeAs[writeResponse])
	})
}

// TestAllocationsOfRenderedWindow allows each message a copy of its JSON and one of its role.
func TestAllocationsOfRenderedWindow(t *testing.T) {
	const messages = 200
	list := strings.Repeat(`,{"role":"tool","tool_call_id":"c","content":"Found."}`, messages)[1:]
	body := []byte(`{"version":3,"messages":[` + list + `]}`)
	allocations := testing.AllocsPerRun(5, func() {
		_, err := decodeAs[windowResponse](body)
		require.NoError(t, err)
	})
	require.Less(t, allocations, 2.5*messages)
}

func decodeAs[T any](body []byte) (out T, err error) {
	err = decodeResponse(body, &out)
	return out, err
}

func requireSameDecoding[T any](t *testing.T, text string, decode func([]byte) (T, error)) {
	t.Helper()
	var want T
	got, err := decode([]byte(text))
	if json.Unmarshal([]byte(text), &want) != nil {
		require.Error(t, err, text)
		return
	}
	require.NoError(t, err, text)
	require.Equal(t, want, got, text)
}
