package state

import "encoding/binary"

// LogOnlyMax bounds the messages of one append that stay out of the live view.
const LogOnlyMax = 1000

// KeepInLogOnly makes cmd, a complete append, take its last count messages out of the live view again, as
// a checkpoint saver does with its records. The entry makes two versions, so streams show what an append and a
// removal would. Its result has the second.
func KeepInLogOnly(cmd []byte, count uint32) []byte {
	return endClause(binary.LittleEndian.AppendUint32(cmd, count), len(cmd), clauseLogOnly)
}

// admitLogOnly reports whether the context has room for the removal that the append at hand needs, if any.
// If not, res is the result.
func (m *Machine) admitLogOnly(e *Ext, res *Result) bool {
	if m.cmd.clauses.logOnly > 0 && e.Edits.Len() >= EditsMax {
		return res.conflict(ConflictEditsFull)
	}
	return true
}

// removeLogOnly follows the append at hand, whose result is in res.
func (m *Machine) removeLogOnly(ctx *Context, res *Result) {
	appended := m.cmd
	removal := editCommand{seen: res.Version}
	last := ctx.log.Last()
	for seq := last + 1 - uint64(appended.clauses.logOnly); seq <= last; seq++ {
		removal.removed = append(removal.removed, seq)
	}
	m.cmd = command{kind: kindEdit, id: appended.id, timeMs: appended.timeMs, edit: &removal}
	var removed Result
	m.applyEdit(ctx, &removed)
	m.cmd = appended
	res.Version = removed.Version
}
