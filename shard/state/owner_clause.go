package state

import "encoding/binary"

// RequireOwner makes cmd, a complete command for a context, get CodeNotFound if that exists and its metadata
// does not match. The check happens at the command's place in the log, so a transfer that was committed
// after the caller's last read is not missed. A missing context passes, since the command may create it.
func RequireOwner(cmd []byte, owner Match) []byte {
	return endClause(append(cmd, owner...), len(cmd), clauseOwner)
}

// withoutOwner undoes RequireOwner, if that has added the last clause of cmd. owner may be nil.
func withoutOwner(cmd []byte, owner Match) []byte {
	if owner == nil {
		return cmd
	}
	binary.LittleEndian.PutUint16(cmd[offClauses:], clauseCount(cmd)-1)
	return cmd[:len(cmd)-len(owner)-clauseEndSize]
}

// isAnothers reports whether the command at hand requires an owner that ctx does not have.
func (m *Machine) isAnothers(ctx *Context) bool {
	owner := m.cmd.clauses.owner
	if owner == nil {
		return false
	}
	ext, h := m.current(ctx, 0)
	return !owner.holds(ext, &h)
}
