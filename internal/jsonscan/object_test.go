package jsonscan

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLookup(t *testing.T) {
	object := []byte(`{"b": 1, "\u0061": null, "b": 2, "c": {"d": 3}}`)
	require.Equal(t, "null", string(Lookup(object, "a", "b")), "the order of the names counts")
	require.Equal(t, "1", string(Lookup(object, "x", "b")))
	require.Nil(t, Lookup(object, "d"))
	require.Nil(t, Lookup([]byte(`["a"]`), "a"))
	require.Nil(t, Lookup(nil, "a"))
}

func TestAppendWithoutKeepsTheOtherBytes(t *testing.T) {
	object := []byte(`{"a":1, "b": 1e400 , "c":"\u00fc", "a":2,"d":[ ]}`)
	got := AppendWithout([]byte("x"), object, func(key, _ []byte) bool { return Equal(key, "a") })
	require.Equal(t, `x{"b": 1e400 , "c":"\u00fc","d":[ ]}`, string(got))
}

func TestList(t *testing.T) {
	require.Equal(t, `[1,"]",{"a": []}]`, string(AppendList(nil, List([]byte(`[ 1, "]", {"a": []} ]`)))))
	require.Nil(t, List([]byte(`{"a":1}`)))
}

func TestIsEmpty(t *testing.T) {
	for _, value := range []string{``, `null`, `""`, `[]`, `{ }`} {
		require.True(t, IsEmpty([]byte(value)), value)
	}
	for _, value := range []string{`0`, `false`, `" "`, `[0]`, `{"a":null}`} {
		require.False(t, IsEmpty([]byte(value)), value)
	}
}

func TestFields(t *testing.T) {
	for _, text := range []string{``, `[]`, `{"a":}`, `{} {}`} {
		require.Nil(t, ParseFields([]byte(text)), text)
	}
	require.NotNil(t, ParseFields([]byte(` {} `)))

	o := ParseFields([]byte(`{"a":1,"s":"\u00fc","a":2,"n":1,"n":null,"o":{"t":true}}`))
	require.EqualValues(t, 2, o.Number("a"))
	require.Nil(t, o.Get("n"))
	require.Equal(t, "ü", o.Text("s"))
	require.Empty(t, o.Text("a"))
	require.True(t, o.Object("o").IsTrue("t"))

	edited := o.Without("n", "o").With("a", []byte("3")).With("z", []byte("4"))
	require.Equal(t, `{"a":3,"s":"\u00fc","z":4}`, string(edited.Encode()))
	require.Equal(t, `{"a":3,"s":"\u00fc","z":4,"m":5}`, string(bytes.Join(edited.Around([]byte(`"m":5`)), nil)))
	require.Len(t, o, 6, "edits return copies")
}
