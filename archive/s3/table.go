package s3

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/klauspost/compress/zstd"

	"github.com/fastpaca/context-store/internal/wire"
)

// id names a data object by its contents, or a segment at random.
type id [16]byte

// extent says where consecutive messages of a context lie.
type extent struct {
	context  string
	from, to uint64 // seqs, both inclusive
	object   id
	off, len uint32 // of the block
}

func (e *extent) rows() int { return int(e.to - e.from + 1) }

func compareExtents(a, b extent) int {
	if c := cmp.Compare(a.context, b.context); c != 0 {
		return c
	}
	return cmp.Compare(a.from, b.from)
}

// table is a sorted run of extents.
type table []extent

// within returns the extents of the contexts from first to last, ascending.
func (t table) within(first, last string) table {
	lo, _ := slices.BinarySearchFunc(t, first, func(e extent, c string) int { return cmp.Compare(e.context, c) })
	hi := lo
	for hi < len(t) && t[hi].context <= last {
		hi++
	}
	return t[lo:hi]
}

// ref names a segment and the contexts that it covers.
type ref struct {
	id          id
	extents     int
	first, last string
}

// manifest is the root of a partition's index. Immutable once published.
type manifest struct {
	etag       string // under which it was read or written; not part of the object
	version    byte   // of the format; 0 is written as 1
	generation uint64
	purged     uint64 // generation of the newest purge; from version 2 on
	commit     id     // at random: tells a writer whose answer was lost whether this is what it wrote
	levels     [][]ref
	inline     table
}

const (
	manifestMagic = "FPAM"
	segmentMagic  = "FPAX"

	segmentVersion = 1
	// versionPurges is that of archives from which text can be purged. Contexts have names with
	// births, data objects have skippable frames, and each upload has a note. Manifests have it as
	// soon as one of this is so, format.json when all of it is.
	versionPurges = 2
)

// codec compresses and decompresses; for any number of goroutines.
type codec struct {
	enc *zstd.Encoder
	dec *zstd.Decoder
}

// decodedMax bounds what one frame may unpack to: a block holds one message of at most 9 MiB or a few small ones, a segment
// segmentExtents times at most 300 bytes, and a manifest that many when folding has failed for long.
const decodedMax = 256 << 20

func newCodec() *codec {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(2), zstd.WithEncoderCRC(true))
	if err != nil {
		panic(err) // options are constant
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(4), zstd.WithDecoderMaxMemory(decodedMax))
	if err != nil {
		panic(err)
	}
	return &codec{enc: enc, dec: dec}
}

func (c *codec) seal(magic string, version byte, body []byte) []byte {
	return c.enc.EncodeAll(body, append([]byte(magic), version))
}

func (c *codec) unseal(magic string, newest byte, b []byte) (version byte, body []byte, err error) {
	rest, ours := bytes.CutPrefix(b, []byte(magic))
	if !ours || len(rest) == 0 {
		return 0, nil, errors.New("it was not written by fastpaca")
	}
	if version = rest[0]; version > newest {
		return 0, nil, fmt.Errorf("it has version %d and this server knows %d; run the newer fastpaca", version, newest)
	}
	body, err = c.dec.DecodeAll(rest[1:], nil)
	return version, body, err
}

func (c *codec) encodeSegment(t table) []byte {
	return c.seal(segmentMagic, segmentVersion, appendTable(nil, t))
}

func (c *codec) decodeSegment(b []byte) (table, error) {
	_, body, err := c.unseal(segmentMagic, segmentVersion, b)
	if err != nil {
		return nil, err
	}
	r := reader{wire.Reader{Rest: body}}
	t := r.table()
	return t, r.end()
}

// segments returns the segments that m names. A nil m names none.
func (m *manifest) segments() map[id]bool {
	all := map[id]bool{}
	if m != nil {
		for _, level := range m.levels {
			for i := range level {
				all[level[i].id] = true
			}
		}
	}
	return all
}

func (c *codec) encodeManifest(m *manifest) []byte {
	b := binary.AppendUvarint(nil, m.generation)
	if m.version >= versionPurges {
		b = binary.AppendUvarint(b, m.purged)
	}
	b = append(b, m.commit[:]...)
	b = binary.AppendUvarint(b, uint64(len(m.levels)))
	for _, level := range m.levels {
		b = binary.AppendUvarint(b, uint64(len(level)))
		for i := range level {
			b = append(b, level[i].id[:]...)
			b = binary.AppendUvarint(b, uint64(level[i].extents))
			b = appendString(b, level[i].first)
			b = appendString(b, level[i].last)
		}
	}
	return c.seal(manifestMagic, max(m.version, 1), appendTable(b, m.inline))
}

func (c *codec) decodeManifest(b []byte) (*manifest, error) {
	version, body, err := c.unseal(manifestMagic, versionPurges, b)
	if err != nil {
		return nil, err
	}
	r := reader{wire.Reader{Rest: body}}
	m := &manifest{version: version, generation: r.Uvarint()}
	if version >= versionPurges {
		m.purged = r.Uvarint()
	}
	r.id(&m.commit)
	m.levels = make([][]ref, r.Count(1))
	for i := range m.levels {
		m.levels[i] = make([]ref, r.Count(len(id{})))
		for j := range m.levels[i] {
			s := &m.levels[i][j]
			r.id(&s.id)
			s.extents = int(r.Uvarint())
			s.first, s.last = r.string(), r.string()
		}
	}
	m.inline = r.table()
	return m, r.end()
}

func appendString(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

func appendTable(b []byte, t table) []byte {
	var objects []id
	index := map[id]uint64{}
	for i := range t {
		if _, known := index[t[i].object]; !known {
			index[t[i].object] = uint64(len(objects))
			objects = append(objects, t[i].object)
		}
	}
	b = binary.AppendUvarint(b, uint64(len(objects)))
	for i := range objects {
		b = append(b, objects[i][:]...)
	}
	b = binary.AppendUvarint(b, uint64(len(t)))
	before := ""
	for i := range t {
		e := &t[i]
		shared := 0
		for shared < len(before) && shared < len(e.context) && before[shared] == e.context[shared] {
			shared++
		}
		before = e.context
		b = binary.AppendUvarint(b, uint64(shared))
		b = appendString(b, e.context[shared:])
		for _, n := range [...]uint64{e.from, e.to - e.from, index[e.object], uint64(e.off), uint64(e.len)} {
			b = binary.AppendUvarint(b, n)
		}
	}
	return b
}

// contextMax is the longest name of a context: an id of 255 bytes, and a birth.
const contextMax = 255 + len(lastBirth)

// reader reads the parts of an index.
type reader struct{ wire.Reader }

func (r *reader) string() string { return string(r.VarBytes()) }

func (r *reader) id(id *id) { copy(id[:], r.Take(len(id))) }

func (r *reader) table() table {
	objects := make([]id, r.Count(len(id{})))
	for i := range objects {
		r.id(&objects[i])
	}
	t := make(table, r.Count(7))
	before := ""
	for i := range t {
		e := &t[i]
		shared := r.Uvarint()
		rest := r.VarBytes()
		if shared > uint64(len(before)) || int(shared)+len(rest) > contextMax {
			r.Fail()
			return nil
		}
		if int(shared) == len(before) && len(rest) == 0 {
			e.context = before // extents of one context share its string
		} else {
			e.context = before[:shared] + string(rest)
		}
		before = e.context
		e.from = r.Uvarint()
		e.to = e.from + r.Uvarint()
		object, off, length := r.Uvarint(), r.Uvarint(), r.Uvarint()
		if r.Bad || object >= uint64(len(objects)) || off > math.MaxUint32 || length > math.MaxUint32 || e.to < e.from ||
			i > 0 && compareExtents(t[i-1], *e) >= 0 {
			r.Fail()
			return nil
		}
		e.object, e.off, e.len = objects[object], uint32(off), uint32(length)
	}
	return t
}

func (r *reader) end() error {
	if r.Bad || len(r.Rest) > 0 {
		return errors.New("it is malformed")
	}
	return nil
}
