package state

import (
	"strconv"

	"github.com/fastpaca/context-store/ring"
)

// AppendContext appends the JSON object that describes the context, as docs/api.md shows it.
func (v *View) AppendContext(dst []byte) []byte {
	e, h := v.Ext, &v.Header
	dst = append(dst, `{"id":`...)
	dst = appendString(dst, v.ctx.id)
	if e.Tombstoned {
		dst = append(dst, `,"status":"tombstoned"`...)
	} else {
		dst = append(dst, `,"status":"active"`...)
	}
	dst = append(dst, `,"token_budget":`...)
	dst = strconv.AppendUint(dst, e.Config.TokenBudget, 10)
	dst = append(dst, `,"trigger_ratio":`...)
	dst = AppendRatio(dst, e.Config.RatioPPB)
	dst = append(dst, `,"policy":{"strategy":"`...)
	dst = append(dst, e.Config.Policy.Name()...)
	dst = append(dst, `","config":`...)
	dst = appendObject(dst, e.Config.Policy.Config)
	dst = append(dst, '}')
	if e.Config.Estimator != "" {
		dst = append(dst, `,"token_estimator":`...)
		dst = appendString(dst, e.Config.Estimator)
	}
	if e.TTLSeconds > 0 {
		dst = append(dst, `,"ttl_seconds":`...)
		dst = strconv.AppendUint(dst, e.TTLSeconds, 10)
	}
	dst = append(dst, `,"metadata":`...)
	dst = appendObject(dst, e.Metadata)
	if v.rules >= RulesUnits {
		dst = append(dst, `,"metadata_version":`...)
		dst = strconv.AppendUint(dst, e.MetadataVersion, 10)
	}
	dst = append(dst, `,"version":`...)
	dst = strconv.AppendUint(dst, h.Version, 10)
	dst = append(dst, `,"last_seq":`...)
	dst = strconv.AppendUint(dst, h.Last, 10)
	dst = append(dst, `,"archived_seq":`...)
	dst = strconv.AppendUint(dst, h.Archived, 10)
	dst = append(dst, `,"used_tokens":`...)
	dst = strconv.AppendUint(dst, e.Usage.Theirs(h.Used), 10)
	dst = v.AppendCreatedAt(dst)
	dst = append(dst, `,"updated_at":"`...)
	dst = appendTime(dst, h.UpdatedMs)
	dst = append(dst, `","last_message_at":"`...)
	dst = appendTime(dst, v.MessageMs())
	dst = append(dst, '"')
	if !e.Edits.Empty() {
		dst = append(dst, `,"edited":true`...)
	}
	if v.ctx.corrupt {
		dst = append(dst, `,"corrupt":true`...)
	}
	return append(dst, '}')
}

// DescriptionSize returns about the bytes of AppendContext and AppendEdits, and perhaps of AppendState.
func (v *View) DescriptionSize(withState bool) int {
	const edit, purged = 16, 32
	e := v.Ext
	size := len(e.Metadata) + edit*e.Edits.Len()
	if withState {
		size += int(e.summaryBytes) + purged*(len(e.PurgedIDs)+len(e.Prints))
	}
	return size
}

// AppendEdits appends the edits of the history, as an export keeps them and an import takes them.
func (v *View) AppendEdits(dst []byte) []byte {
	pairs := func(name string, n int, pair func(i int) (a, b uint64)) {
		dst = append(dst, name...)
		for i := range n {
			if i > 0 {
				dst = append(dst, ',')
			}
			a, b := pair(i)
			dst = strconv.AppendUint(append(dst, '['), a, 10)
			dst = append(strconv.AppendUint(append(dst, ','), b, 10), ']')
		}
	}
	e := v.Ext.Edits
	away := e.Ranges()
	pairs(`{"away":[`, len(away), func(i int) (a, b uint64) { return away[i].From, away[i].To })
	pairs(`],"moved":[`, len(e.Moved), func(i int) (a, b uint64) { return e.Moved[i].Place, e.Moved[i].Seq })
	return append(dst, `]}`...)
}

// AppendTailEnd appends what follows the messages of a GET .../tail: the version.
func (v *View) AppendTailEnd(dst []byte) []byte {
	return append(v.appendVersion(dst), '}')
}

func (v *View) appendVersion(dst []byte) []byte {
	return strconv.AppendUint(append(dst, `],"version":`...), v.Version, 10)
}

// AppendHistoryEnd appends what follows the messages of a GET .../messages: the version, and where to go on; next 0
// means at the end.
func (v *View) AppendHistoryEnd(dst []byte, next uint64) []byte {
	dst = v.appendVersion(dst)
	if next == 0 {
		return append(dst, `,"next_seq":null}`...)
	}
	dst = append(dst, `,"next_seq":`...)
	dst = strconv.AppendUint(dst, next, 10)
	return append(dst, '}')
}

func appendSegments(dst []byte, segments []ring.Segment) []byte {
	for i, s := range segments {
		if i > 0 {
			dst = append(dst, ',')
		}
		if s.Summary {
			dst = append(dst, `{"type":"summary","from_seq":`...)
		} else {
			dst = append(dst, `{"type":"live","from_seq":`...)
		}
		dst = strconv.AppendUint(dst, s.FromSeq, 10)
		dst = append(dst, `,"to_seq":`...)
		dst = strconv.AppendUint(dst, s.ToSeq, 10)
		dst = append(dst, '}')
	}
	return dst
}

// AppendRatio writes parts per billion as a decimal fraction without trailing zeros: 0.7, 1.
func AppendRatio(dst []byte, ppb uint64) []byte {
	dst = strconv.AppendUint(dst, ppb/RatioOne, 10)
	frac := ppb % RatioOne
	if frac == 0 {
		return dst
	}
	var b [9]byte
	digits(b[:], uint32(frac))
	n := len(b)
	for b[n-1] == '0' {
		n--
	}
	dst = append(dst, '.')
	return append(dst, b[:n]...)
}

func appendObject(dst, object []byte) []byte {
	if len(object) == 0 {
		return append(dst, emptyObject...)
	}
	return append(dst, object...)
}

// appendString appends s, valid UTF-8, as a JSON string.
func appendString(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c < 0x20:
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		default:
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}

// AppendCreatedAt appends the field "created_at", with a comma before it.
func (v *View) AppendCreatedAt(dst []byte) []byte {
	dst = append(dst, `,"created_at":"`...)
	dst = appendTime(dst, v.ctx.createdMs)
	return append(dst, '"')
}
