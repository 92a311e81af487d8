package state

// MarkHistory adds a clause to a put or an append: it belongs to a write that has earlier messages of its
// chat. It then gets ConflictPurged instead of creating a context whose id a client has purged.
func MarkHistory(cmd []byte) []byte { return endClause(cmd, len(cmd), clauseHistory) }

// undoesPurge reports whether the command at hand, which would create its context, must not.
func (m *Machine) undoesPurge() bool {
	if !m.cmd.clauses.has(clauseHistory) {
		return false
	}
	receipt, _ := m.erasures.find(m.cmd.id)
	return receipt.Requested
}
