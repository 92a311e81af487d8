package ring

func nextVersion(l *Log[ext]) uint64 {
	var v View[ext]
	l.Pending(&v)
	return v.Version + 1
}
