package body

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseDraft(t *testing.T) {
	p := NewParser(nil, 0)
	for _, c := range []struct {
		body string
		want Draft
	}{
		{`{"offset":41,"text":" in stock","ttl_ms":500}`, Draft{Offset: 41, TTLMs: 500, Data: []byte(" in stock")}},
		{`{}`, Draft{TTLMs: 30000}},
		{`{"text":""}`, Draft{TTLMs: 30000, Data: []byte{}}},
		{`{"chunks":[{"a":1},{"b":` + "\n" + `"x\n"}]}`, Draft{TTLMs: 30000, Chunks: true, Data: []byte("{\"a\":1}\n{\"b\": \"x\\n\"}\n")}},
		{`{"text":"a\ud83d"}`, Draft{TTLMs: 30000, Data: []byte("a"), High: 0xd83d}},
		{`{"text":"\ude00b"}`, Draft{TTLMs: 30000, Data: []byte("b"), Low: 0xde00}},
		{`{"text":"\ude00"}`, Draft{TTLMs: 30000, Data: []byte{}, Low: 0xde00}},
		{`{"text":"\ud83d\ude00"}`, Draft{TTLMs: 30000, Data: []byte("😀")}},
		{`{"text":"\\ud83d"}`, Draft{TTLMs: 30000, Data: []byte(`\ud83d`)}},
		{`{"text":"\ufffd"}`, Draft{TTLMs: 30000, Data: []byte("\uFFFD")}},
	} {
		d, err := p.ParseDraft([]byte(c.body))
		require.Nil(t, err, c.body)
		require.Equal(t, c.want, d, c.body)
	}
	for body, want := range map[string]string{
		`{"text":7}`:               `"text"`,
		`{"chunks":{}}`:            `"chunks"`,
		`{"chunks":[{},1]}`:        `"chunks[1]"`,
		`{"text":"","chunks":[]}`:  `either`,
		`{"offset":-1}`:            `"offset"`,
		`{"ttl_ms":0}`:             `"ttl_ms"`,
		`{"text":"","text":""}`:    `twice`,
		`[]`:                       `object`,
		`{"chunks":[{}`:            `JSON`,
		`{"chunks":[{]}`:           `JSON`,
		`{"text":"a","chunks":[{}`: `JSON`,
	} {
		_, err := p.ParseDraft([]byte(body))
		require.NotNil(t, err, body)
		require.ErrorContains(t, err, want, body)
	}
}
