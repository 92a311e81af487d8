package history

// Besides contexts, the files of idle contexts hold the parts of large snapshots (state/parts.go). Their
// Refs have ordinals that no context has.
const (
	// PartOrdinal is set in the ordinal of every part.
	PartOrdinal = 1 << 31
	// ReceiptsOrdinal is that of the parts with the receipts of purges. Nothing else could restore those, so
	// each has a twin with the same sum, in another file.
	ReceiptsOrdinal = 1<<32 - 2
	twinOrdinal     = ReceiptsOrdinal + 1
)

// IsPart reports whether r names a part of a snapshot.
func (r Ref) IsPart() bool { return r.Ordinal >= PartOrdinal }

// HasTwin reports whether r names either copy of a part with receipts.
func (r Ref) HasTwin() bool { return r.Ordinal >= ReceiptsOrdinal }

// Twin returns the other copy of a part that has one.
func (r Ref) Twin() Ref { return Ref{r.Ordinal ^ 1, r.Sum} }

// Records of different kinds never share a file. That keeps twins apart, whoever writes them. And parts
// become garbage much sooner than contexts, which a compaction would otherwise copy again and again.
const (
	kindContext = iota
	kindPart
	kindTwin
	kinds
)

func (r Ref) kind() int {
	switch {
	case r.Ordinal == twinOrdinal:
		return kindTwin
	case r.IsPart():
		return kindPart
	}
	return kindContext
}
