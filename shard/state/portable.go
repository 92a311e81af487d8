package state

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"

	"github.com/fastpaca/context-store/internal/wire"
	"github.com/fastpaca/context-store/ring"
)

// Backups store contexts in a portable form that knows nothing of snapshot files, pages or history
// files. It is part of the backup format (package cluster/backup), and a fixture pins it there.
//
// The fields of a context are those of snapshot_state.go from "created" up to and including "more".
// Messages of the window's head are always spelled out.
//
// A run holds consecutive messages. All numbers are unsigned varints:
//
//	first seq | messages times (json len | json | version | details, unless version is 0)
//	details:  tokens | flags | live from | used | aux len | aux
//
// Messages that had left memory have no details.

// Offsets in the fields of a context.
const (
	fieldVersion  = 9
	fieldLiveFrom = 25
	fieldArchived = 41
	fieldsMin     = 57
)

// Portable is one context without its messages.
type Portable struct {
	ID        string
	Place     uint32 // in the shard's order of creation
	CreatedMs int64
	// Key identifies the text of the messages. It changes when messages are purged, and when
	// another context takes the id. Appends do not change it.
	Key uint64
	// Messages from First to Last are needed with their details. Those up to Archived are in the
	// archive.
	First, Last, Archived uint64
	Fields                []byte
}

// Portable returns the current state of c and a view of its messages. Writer only.
func (c *Context) Portable(v *View) Portable {
	item := c.captured()
	c.View(v)
	item.view.Tail, item.view.Ext = ring.Tail{}, portableCuts(v)
	var out rawBuffer
	(&stateEncoder{out: &out}).context(&item)
	return Portable{
		ID: c.id, Place: c.ordinal, CreatedMs: c.createdMs, Key: v.MessagesKey(),
		First: v.First, Last: v.Last, Archived: v.Archived,
		Fields: out.b[2+len(c.id) : len(out.b)-4], // without the id and the number of pages
	}
}

// MessagesKey returns Portable.Key.
func (v *View) MessagesKey() uint64 {
	b := binary.LittleEndian.AppendUint64([]byte(v.HistoryID()), uint64(v.ctx.createdMs))
	sum := sha256.Sum256(appendRanges(b, v.Ext.Erased))
	return binary.LittleEndian.Uint64(sum[:])
}

// LiveFrom returns the first message of the window.
func (p *Portable) LiveFrom() uint64 {
	if len(p.Fields) < fieldsMin {
		return 0
	}
	return binary.LittleEndian.Uint64(p.Fields[fieldLiveFrom:])
}

// Born returns the Ext.Born of the context.
func (p *Portable) Born() (uint64, error) {
	d := stateDecoder{c: &chunkReader{raw: portableRecord(p.ID, p.Fields), done: true}}
	ctx := d.contextWith(headerOnly)
	if d.err != nil {
		return 0, fmt.Errorf("context %q is malformed: %w", p.ID, d.err)
	}
	return ctx.log.Ext().Born, nil
}

// CompleteNewest gives details to the newest message of p, which is outside the window and has left
// memory. Its version is unknown. That of the context is never too early, so no cursor skips it.
func (p *Portable) CompleteNewest(m *ring.Stored) {
	if len(p.Fields) < fieldsMin {
		return
	}
	m.Version = binary.LittleEndian.Uint64(p.Fields[fieldVersion:])
	m.Tokens, _, _ = StoredFacts(m.JSON)
	m.Flags, m.LiveFrom = ring.FlagEnd, m.Seq+1
}

// AppendStored appends the messages of v from seq on to dst, up to seq to or about maxBytes.
func (v *View) AppendStored(dst []ring.Stored, seq, to uint64, maxBytes int) (_ []ring.Stored, err error) {
	defer CatchUnread(&err)
	for ; seq >= v.First && seq <= min(to, v.Last) && maxBytes > 0; seq++ {
		json, aux, _ := v.Message(seq)
		dst = append(dst, ring.Stored{SlotInfo: v.Slot(seq), JSON: json, Aux: aux})
		maxBytes -= len(json)
	}
	return dst, nil
}

// AppendRun appends the encoding of consecutive messages. Of no messages it is empty.
func AppendRun(dst []byte, msgs []ring.Stored) []byte {
	for i := range msgs {
		m := &msgs[i]
		if i == 0 {
			dst = binary.AppendUvarint(dst, m.Seq)
		}
		dst = append(binary.AppendUvarint(dst, uint64(len(m.JSON))), m.JSON...)
		if dst = binary.AppendUvarint(dst, m.Version); m.Version == 0 {
			continue
		}
		for _, n := range [...]uint64{uint64(m.Tokens), uint64(m.Flags), m.LiveFrom, m.Used, uint64(len(m.Aux))} {
			dst = binary.AppendUvarint(dst, n)
		}
		dst = append(dst, m.Aux...)
	}
	return dst
}

var errRun = errors.New("a run of messages is malformed")

// ParseRun is the inverse of AppendRun. The messages point into b.
func ParseRun(b []byte) (msgs []ring.Stored, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	r := wire.Reader{Rest: b}
	for seq := r.Uvarint(); len(r.Rest) > 0 && !r.Bad; seq++ {
		m := ring.Stored{SlotInfo: ring.SlotInfo{Seq: seq}}
		m.JSON = r.VarBytes()
		if m.Version = r.Uvarint(); m.Version != 0 {
			m.Tokens, m.Flags, m.LiveFrom, m.Used = uint32(r.Uvarint()), uint16(r.Uvarint()), r.Uvarint(), r.Uvarint()
			m.Aux = r.VarBytes()
		}
		r.Bad = r.Bad || seq == 0 || len(m.JSON) == 0
		msgs = append(msgs, m)
	}
	if r.Bad || len(msgs) == 0 {
		return nil, errRun
	}
	return msgs, nil
}

// portableRecord returns a context as a snapshot has it, without encoded pages.
func portableRecord(id string, fields []byte) []byte {
	b := binary.LittleEndian.AppendUint16(make([]byte, 0, 2+len(id)+len(fields)+4), uint16(len(id)))
	return binary.LittleEndian.AppendUint32(append(append(b, id...), fields...), 0)
}

// decodeContext builds and validates a context from its fields and pages.
func decodeContext(shared *sharing, id string, fields []byte, pages iter.Seq[ring.PageImage]) (*Context, error) {
	d := stateDecoder{c: &chunkReader{raw: portableRecord(id, fields), done: true}, sharing: *shared, images: pages}
	ctx := d.context()
	if d.err == nil && len(d.c.raw) > 0 {
		d.fail("bytes follow its end")
	}
	var corrupt *SnapshotError
	if errors.As(d.err, &corrupt) {
		return nil, fmt.Errorf("context %q is malformed: %s", id, corrupt.Reason)
	}
	if *shared = d.sharing; d.err == nil {
		anchorCuts(ctx)
	}
	return ctx, d.err
}
