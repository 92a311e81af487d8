package s3

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

// TestRedact: lines of a data object are taken out, and made shorter and longer, again and again.
// Each block that has rows is read from its old place, whole, and zstd reads the object.
func TestRedact(t *testing.T) {
	suite.Sequential(t)
	c, moved := newCodec(), 0
	seeds := uint64(40)
	if testing.Short() {
		seeds = 4
	}
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 1))
		w := writer{codec: c}
		want := map[string]string{} // text by context
		var rows []archive.Row
		for i := range 1 + r.IntN(40) {
			id := fmt.Sprintf("c%02d", i)
			want[id] = strings.Repeat(fmt.Sprint(i), 1+r.IntN(9))
			if r.IntN(4) == 0 {
				want[id] = fmt.Sprint(r.Uint64(), strings.Repeat(fmt.Sprint(r.Uint64()), r.IntN(3000)))
			}
			rows = append(rows, archive.Row{Context: id, Seq: 1, Message: []byte(`{"text":"` + want[id] + `"}`)})
		}
		extents := w.add(rows)
		w.finish()
		object := w.objects[0].data
		for range 12 {
			id := fmt.Sprintf("c%02d", r.IntN(len(rows)))
			text, there := want[id]
			next := ""
			if there && r.IntN(2) == 0 {
				next = fmt.Sprint(r.Uint64(), strings.Repeat(fmt.Sprint(r.Uint64()), r.IntN(30)))
			}
			before := len(object)
			out, changed, err := c.redact(object, func(dst, line []byte) []byte {
				if !bytes.HasPrefix(line, []byte(`{"context_id":"`+id+`"`)) {
					return append(dst, line...)
				} else if next == "" {
					return dst
				}
				return append(dst, bytes.Replace(line, []byte(`"`+text+`"`), []byte(`"`+next+`"`), 1)...)
			})
			require.NoError(t, err)
			require.Equal(t, there, changed)
			if object = out; len(object) > before {
				moved++
			}
			if want[id] = next; next == "" {
				delete(want, id)
			}
			readBack(t, c, object, extents, want)
		}
	}
	require.NotZero(t, moved)
}

// readBack reads all rows of a data object as a Store does, and as zstd does.
func readBack(t *testing.T, c *codec, object []byte, extents table, want map[string]string) {
	all, err := c.dec.DecodeAll(object, nil)
	require.NoError(t, err)
	require.Equal(t, len(want), bytes.Count(all, []byte("\n")))
	for _, e := range extents {
		text, there := want[e.context]
		if !there {
			require.NotContains(t, string(all), `"`+e.context+`"`)
			continue
		}
		packed := object[e.off : e.off+e.len]
		for off, length, moved := movedTo(packed); moved; off, length, moved = movedTo(packed) {
			packed = object[off : off+length]
		}
		block, err := c.dec.DecodeAll(packed, nil)
		require.NoError(t, err)
		require.Contains(t, string(block), `{"context_id":"`+e.context+`","seq":1,`)
		require.Contains(t, string(block), `"`+text+`"`)
	}
}
