package chatfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// claudeCodeReader reads the files in ~/.claude/projects. Entries of the types "user" and
// "assistant" hold Anthropic's messages. They are linked by "parentUuid", also through entries of
// other types, and branch where the user has rewound the session.
type claudeCodeReader struct {
	*reader
	sessions []*claudeCodeSession
	byID     map[string]*claudeCodeSession
	last     *claudeCodeSession // of the previous entry
}

type claudeCodeSession struct {
	id          string
	metadata    object
	entries     claudeCodeLog
	ids         map[uint64]bool // of the entries
	hasMessages bool
}

func mentionsSidechains(head []byte) bool { return bytes.Contains(head, []byte(`"isSidechain"`)) }

// isClaudeCode reports whether a file is a session. It may begin with any kind of bookkeeping.
func isClaudeCode(first object, hasSidechains bool) bool {
	switch first.get("type").text() {
	case "":
		return false
	case "file-history-snapshot", "queue-operation":
		return true
	case "summary":
		return first.index("leafUuid") >= 0
	}
	return first.index("sessionId") >= 0 && first.index("role") < 0 && (hasSidechains || first.index("parentUuid") >= 0)
}

func (r *claudeCodeReader) add(at Position, entry object) error {
	kind := entry.get("type").text()
	isMessage := kind == "user" || kind == "assistant"
	id := entry.get("uuid").text()
	queued := queuedPrompt(entry)
	switch {
	case kind == "" || isMessage && id == "":
		return r.problem(at, errors.New(`it lacks the "type" or "uuid" that the lines of a Claude Code session have`))
	case !isMessage && kind != "system" && entry.get("message").object().index("role") >= 0:
		return r.problem(at, fmt.Errorf(`it has a message, but its "type" is %.40q instead of "user" or "assistant"`, kind))
	case id == "" && queued == nil:
		return nil
	case isSet(entry.get("isSidechain")):
		if isMessage {
			r.summary.Subagents++
		}
		return nil
	}
	// After a compaction the chain starts again, and has only a logical link to the history.
	parent := cmp.Or(entry.get("parentUuid").text(), entry.get("logicalParentUuid").text())
	e := claudeCodeEntry{row: row{at: at, ids: [2]uint64{hashID(id)}, parent: hashID(parent)}, queued: queued != nil}
	s := r.session(entry, e.parent)
	if s.ids[e.ids[0]] {
		return nil // the file has the entry twice
	}
	isSummary := isSet(entry.get("isCompactSummary"))
	var err error
	switch {
	case e.queued:
		err = r.addMessage(&e.row, entry, "user", queued)
	case kind == "attachment":
		r.summary.skip(fmt.Sprintf("attachments of the type %.40q", entry.get("attachment").object().get("type").text()), 1)
	case kind == "system":
		r.summary.skip("notices of Claude Code", 1)
	case isSummary && s.hasMessages:
		r.summary.skip("summaries of earlier messages", 1)
	case isSet(entry.get("isApiErrorMessage")):
		r.summary.skip("error messages of the API", 1) // they are only shown on the screen
	case isMessage:
		err = r.addMessage(&e.row, entry, kind, entry.get("message").object())
	}
	if err != nil {
		return err
	}
	s.hasMessages = s.hasMessages || !e.omitted()
	e.typed = isMessage && e.speaker == speakerUser && !isSummary && !isSet(entry.get("isMeta")) && entry.index("toolUseResult") < 0
	e.command = e.typed && isCommand(entry.get("message").object().get("content"))
	e.notice = kind == "user" && isSet(entry.get("isMeta"))
	s.ids[e.ids[0]] = id != ""
	s.entries = append(s.entries, e)
	return nil
}

// queuedPrompt returns the message that the user has typed while a step ran, and nil for any other
// entry. The same queue also has the program's own texts, such as the report of a background task.
func queuedPrompt(entry object) object {
	attachment := entry.get("attachment").object()
	mode := cmp.Or(attachment.get("commandMode").text(), "prompt")
	if attachment.get("type").text() != "queued_command" || mode != "prompt" || isSet(attachment.get("isMeta")) {
		return nil
	}
	return object{{"content", attachment.get("prompt")}}
}

// session returns the session of an entry. A resumed session begins with the entries of the
// earlier one, under the earlier id.
func (r *claudeCodeReader) session(entry object, parent uint64) *claudeCodeSession {
	id := entry.get("sessionId").text()
	s := r.byID[id]
	if s == nil && r.last != nil && entry.get("uuid").isEmpty() {
		return r.last // a queued prompt without links
	}
	if s == nil && r.last != nil && r.last.ids[parent] {
		s = r.last
		s.id = id
	}
	if s == nil {
		metadata := object{{"source", quoted("claude-code")}}.with("cwd", slices.Clone(entry.get("cwd")))
		s = &claudeCodeSession{id: id, metadata: metadata, ids: map[uint64]bool{}}
		r.sessions = append(r.sessions, s)
	}
	r.byID[id] = s
	r.last = s
	return s
}

// addMessage stores the message of an entry. Its id is that of the entry: each block of a reply is
// an entry of its own, with the same id of the API.
func (r *claudeCodeReader) addMessage(row *row, entry object, role string, source object) error {
	if source != nil && source.get("content").isEmpty() {
		r.summary.Empty++
		return nil
	}
	m := object{}.with("id", entry.get("uuid")).with("role", quoted(role)).with("content", source.get("content"))
	if model := source.get("model"); model.is('"') {
		m = m.with("metadata", object{{"model", model}}.json())
	}
	text := m.json()
	traits, err := r.inspect(text)
	if err != nil {
		return r.problem(row.at, err)
	}
	row.traits = traits
	row.timeMs, _ = parseTime(entry.get("timestamp").text()) // else that of the message before
	return r.rows.texts.add(row, text)
}

func (r *claudeCodeReader) finish() error {
	for _, s := range r.sessions {
		sorted := s.entries.parentsFirst()
		rows, dropped := sorted.withLocalCommands().lastBranch()
		r.summary.Branches += dropped
		g := &group{id: s.id, metadata: s.metadata, rows: rows}
		// These are the logs as 0.8.0 has read them, and the releases before it.
		for _, log := range []claudeCodeLog{sorted, s.entries.withoutQueued()} {
			earlier, _ := log.lastBranch()
			if !slices.EqualFunc(earlier, rows, func(a, b row) bool { return a.offset == b.offset }) {
				g.earlier = append(g.earlier, earlier)
			}
		}
		if err := r.emitGroup(g); err != nil {
			return err
		}
	}
	return nil
}
