package state

import "github.com/fastpaca/context-store/ring"

// applyCompact puts the command's messages in the place of the whole window. The log stays as it is.
func (m *Machine) applyCompact(ctx *Context, res *Result) bool {
	v := &m.view
	ctx.log.Pending(v)
	if !m.admit(ctx, v, res) {
		return false
	}
	h := m.nextVersion(v)
	w := v.Ext.window(&v.Header)
	from, to := ring.ReplacedRange(v, w)
	w = m.keeper().summarize(w, v.Last, m.replacement(m.stamp(h.UpdatedMs)), false)
	if m.rules.Load() >= RulesUnits {
		from, to = min(max(from, 1), v.Last), v.Last
	}
	m.replaceWindow(ctx, h, w, Compaction{From: from, To: to}, false, res)
	return true
}

// nextVersion is the header of v after a command that makes a version.
func (m *Machine) nextVersion(v *ring.View[Ext]) ring.Header {
	h := v.Header
	h.UpdatedMs = max(h.UpdatedMs, m.cmd.timeMs)
	h.Version = max(h.Version+1, m.floor)
	return h
}

// replaceWindow publishes a window that a client has written, and answers the command. m.view is as before.
func (m *Machine) replaceWindow(ctx *Context, h ring.Header, w ring.Window, c Compaction, isSummary bool, res *Result) {
	old := m.view.Ext
	ext := *old
	ext.IsSummary = isSummary
	m.setWindow(&h, &ext, w)
	c.Version, c.Used = h.Version, h.Used
	ext.summaryBytes = summaryBytes(w.Head)
	ext.CompactionCount++
	ext.Compactions = withCompaction(old.Compactions, c)
	ext.Claim = nil // its worker has read a window that is no more
	m.publish(ctx, h, old, &ext)
	ctx.clean = cleanMark{} // skip_parts has not seen the new head
	res.Version = h.Version
	m.remember(ctx, res)
}

// replacement encodes the command's messages. Their bytes lie in one block.
func (m *Machine) replacement(stamp []byte) []ring.HeadMsg {
	var msg Message
	size := 0
	for all := m.cmd.messages; all.next(&msg); {
		size += storedLen(0, &msg)
	}
	msgs := make([]ring.HeadMsg, 0, m.cmd.messages.left)
	block := make([]byte, 0, size)
	for m.cmd.messages.next(&msg) {
		var out ring.HeadMsg
		out, block = m.summaryMsg(block, &msg, stamp)
		msgs = append(msgs, out)
	}
	return msgs
}

// summaryMsg encodes msg as a message of a summary at the end of block, and returns the longer
// block.
func (m *Machine) summaryMsg(block []byte, msg *Message, stamp []byte) (ring.HeadMsg, []byte) {
	flags := uint16(ring.FlagSystem)
	if m.rules.Load() >= RulesUnits {
		flags |= ring.FactFlags
		*msg = m.keeper().complete(*msg)
	}
	from := len(block)
	block = appendStored(block, 0, msg, m.stampOf(msg, stamp))
	out := ring.HeadMsg{Tokens: msg.Tokens, Flags: msg.Flags & flags, JSON: block[from:len(block):len(block)]}
	if len(msg.Aux) > 0 {
		from = len(block)
		block = append(block, msg.Aux...)
		out.Aux = block[from:len(block):len(block)]
		_, tools, _ := ring.ScanAux(out.Aux)
		out.Flags |= tools
	}
	return out, block
}
