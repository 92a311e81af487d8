package legacy

import "github.com/fastpaca/context-store/ring"

func nextVersion(l *ring.Log[ext]) uint64 {
	var v ring.View[ext]
	l.Pending(&v)
	return v.Version + 1
}

type ext struct{ n uint64 }
