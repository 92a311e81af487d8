package httpd

import (
	"encoding/base64"
	"encoding/binary"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// A cursor of a filtered list is the place of the context behind which the next page begins, and
// the hash of the filter that it belongs to. Clients see it in base64url. Integers are
// little-endian:
//
//	| version u8 = 2 | filter u64 | time u64 | place u64 |    by time
//	| version u8 = 2 | filter u64 | id ... |                  by id
const searchCursorVersion = 2

// appendCursor appends the text of the cursor that goes on behind key.
func (f *listFilter) appendCursor(dst []byte, key *state.ListKey) []byte {
	b := binary.LittleEndian.AppendUint64([]byte{searchCursorVersion}, f.hash())
	if f.Order == state.ByID {
		b = append(b, key.ID...)
	} else {
		b = binary.LittleEndian.AppendUint64(b, uint64(key.Ms))
		b = binary.LittleEndian.AppendUint64(b, key.Place)
	}
	return base64.RawURLEncoding.AppendEncode(dst, b)
}

// queryAfter reads the parameter cursor. That of another list is an error too.
func (f *listFilter) queryAfter(ctx *fasthttp.RequestCtx) error {
	text := ctx.QueryArgs().PeekMulti("cursor")
	if len(text) == 0 || len(text) == 1 && len(text[0]) == 0 {
		return nil
	}
	if len(text) == 1 {
		if f.After = f.parseCursor(text[0]); f.After != nil {
			return nil
		}
	}
	return store.ErrInvalidQuery.New(`parameter "cursor" must be the "next_cursor" of an earlier page of the same list, given once, with the same filter and order; ` +
		`omit it for the first page`)
}

func (f *listFilter) parseCursor(text []byte) *state.ListKey {
	b, err := base64.RawURLEncoding.Strict().AppendDecode(nil, text)
	if err != nil || len(b) < 10 || b[0] != searchCursorVersion || binary.LittleEndian.Uint64(b[1:]) != f.hash() {
		return nil
	}
	rest := b[9:]
	switch {
	case f.Order == state.ByID && len(rest) <= maxID:
		return &state.ListKey{ID: rest}
	case f.Order != state.ByID && len(rest) == 16:
		return &state.ListKey{Ms: int64(binary.LittleEndian.Uint64(rest)), Place: binary.LittleEndian.Uint64(rest[8:])}
	}
	return nil
}
