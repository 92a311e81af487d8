package place

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/fastpaca/context-store/internal/wire"
)

// Strings are a length byte and the bytes; ids and versions are u64 LE; a set is a count byte and ids. Decoding is
// strict: every byte is accounted for, every limit checked, so that one value has exactly one encoding.

var (
	errShort    = errors.New("it ends too early")
	errTrailing = errors.New("bytes are left over")
	errSet      = errors.New("a set is not ascending, or too long")
	errRules    = errors.New("rules 0 need no command")
	errRevoked  = errors.New("the revoked tokens are none, too many or not ascending")
)

func appendString(dst []byte, s string) []byte {
	return append(append(dst, byte(len(s))), s...)
}

func appendSet(dst []byte, set []uint64) []byte {
	dst = append(dst, byte(len(set)))
	for _, id := range set {
		dst = binary.LittleEndian.AppendUint64(dst, id)
	}
	return dst
}

// reader also keeps the reason why it has rejected a value.
type reader struct {
	wire.Reader
	reason error // nil if the input has only ended too early
}

func newReader(b []byte) *reader { return &reader{Reader: wire.Reader{Rest: b}} }

func (r *reader) fail(reason error) {
	if !r.Bad {
		r.reason = reason
	}
	r.Fail()
}

func (r *reader) string() string { return string(r.Bytes8()) }

// set reads an ascending list of at most MaxReplicas ids.
func (r *reader) set() []uint64 {
	n := int(r.U8())
	if n > MaxReplicas {
		r.fail(errSet)
		return nil
	}
	set := make([]uint64, n)
	for i := range set {
		set[i] = r.U64()
	}
	if !ascending(set) {
		r.fail(errSet)
	}
	return set
}

// revoked reads Map.Revoked, which is empty only if it is optional.
func (r *reader) revoked(optional bool) (list []Revoked) {
	n := int(r.U16())
	if n == 0 && !optional || n > MaxRevoked {
		r.fail(errRevoked)
	}
	for range n {
		var x Revoked
		copy(x.Key[:], r.Take(len(x.Key)))
		x.Ends = r.U32()
		if !r.Bad && len(list) > 0 && bytes.Compare(list[len(list)-1].Key[:], x.Key[:]) >= 0 {
			r.fail(errRevoked)
		}
		if r.Bad {
			return nil
		}
		list = append(list, x)
	}
	return list
}

// end returns the first error, or that something is left.
func (r *reader) end(what string) error {
	if len(r.Rest) > 0 {
		r.fail(errTrailing)
	}
	if r.Bad {
		return fmt.Errorf("place: %s: %w", what, cmp.Or(r.reason, errShort))
	}
	return nil
}

// ascending: ids ascend strictly and are not 0.
func ascending(set []uint64) bool {
	last := uint64(0)
	for _, id := range set {
		if id <= last {
			return false
		}
		last = id
	}
	return true
}
