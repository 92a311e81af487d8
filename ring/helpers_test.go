package ring

import (
	"github.com/fastpaca/context-store/internal/testkit/ringtest"
)

// add appends one version of the given messages' parts and publishes it; a message without parts is plain.
func add[E any](l *Log[E], liveFrom, used uint64, msgs ...[]Part) {
	version := l.version.Load() + 1
	for _, parts := range msgs {
		var aux []byte
		if len(parts) > 0 {
			aux = AppendAux(nil, parts)
		}
		l.Append(ringtest.Numbered(nil, l.Last()+1, 60), aux, Meta{Tokens: 10, Version: version})
	}
	l.SealVersion(liveFrom, used, false)
	l.Publish(Header{Version: version, LiveFrom: liveFrom, Used: used}, nil)
}

// fill appends n messages of size bytes and tokens tokens, one version each, and publishes them as one.
func fill[E any](l *Log[E], n, size int, tokens uint32) {
	version := l.version.Load()
	for range n {
		version++
		b := ringtest.Numbered(l.Reserve(size), l.Last()+1, size)
		l.Commit(len(b), 0, Meta{Tokens: tokens, Version: version})
		l.SealVersion(1, l.Cum(), false)
	}
	l.Publish(Header{Version: version, LiveFrom: firstOf(l), Used: l.Cum()}, nil)
}

func firstOf[E any](l *Log[E]) uint64 {
	var v View[E]
	l.Pending(&v)
	return v.First
}

// lastN returns the window of the newest n messages of v, but none before from.
func lastN[E any](v *View[E], from uint64, n int) Window {
	s := NewSpan(&v.Tail, Window{LiveFrom: from})
	start := s.Newest(n)
	return Window{LiveFrom: s.Seq(start), Used: s.Sum(start, s.Len())}
}

// fitting returns the first seq from which on the messages of v have at most ceiling tokens.
func fitting[E any](v *View[E], ceiling uint64) uint64 {
	s := NewSpan(&v.Tail, Window{LiveFrom: v.LiveFrom})
	return s.Seq(s.Suffix(0, s.Len(), ceiling))
}
