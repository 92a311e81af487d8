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
	group
	index       map[uint64]int // of the rows, by their ids
	typed       []bool         // for each row: it is a prompt that the user has typed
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
	switch {
	case kind == "" || isMessage && id == "":
		return r.problem(at, errors.New(`it lacks the "type" or "uuid" that the lines of a Claude Code session have`))
	case !isMessage && kind != "system" && entry.get("message").object().index("role") >= 0:
		return r.problem(at, fmt.Errorf(`it has a message, but its "type" is %.40q instead of "user" or "assistant"`, kind))
	case id == "":
		return nil
	case isSet(entry.get("isSidechain")):
		if isMessage {
			r.summary.Subagents++
		}
		return nil
	}
	// After a compaction the chain starts again, and has only a logical link to the history.
	parent := cmp.Or(entry.get("parentUuid").text(), entry.get("logicalParentUuid").text())
	row := row{at: at, ids: [2]uint64{hashID(id)}, parent: hashID(parent)}
	s := r.session(entry, row.parent)
	if _, isRepeated := s.index[row.ids[0]]; isRepeated {
		return nil
	}
	// A summary repeats the history, and an error of the API is only shown on the screen.
	isSummary := isSet(entry.get("isCompactSummary"))
	if isMessage && !(isSummary && s.hasMessages) && !isSet(entry.get("isApiErrorMessage")) {
		if err := r.addMessage(&row, entry); err != nil {
			return err
		}
	}
	s.hasMessages = s.hasMessages || !row.omitted()
	isTyped := row.speaker == speakerUser && !isSummary && !isSet(entry.get("isMeta")) && entry.index("toolUseResult") < 0
	s.index[row.ids[0]] = len(s.rows)
	s.rows = append(s.rows, row)
	s.typed = append(s.typed, isTyped)
	return nil
}

// session returns the session of an entry. A resumed session begins with the entries of the
// earlier one, under the earlier id.
func (r *claudeCodeReader) session(entry object, parent uint64) *claudeCodeSession {
	id := entry.get("sessionId").text()
	s := r.byID[id]
	if s == nil && r.last != nil {
		if _, continues := r.last.index[parent]; continues {
			s = r.last
			s.id = id
		}
	}
	if s == nil {
		metadata := object{{"source", quoted("claude-code")}}.with("cwd", slices.Clone(entry.get("cwd")))
		s = &claudeCodeSession{group: group{id: id, metadata: metadata}, index: map[uint64]int{}}
		r.sessions = append(r.sessions, s)
	}
	r.byID[id] = s
	r.last = s
	return s
}

// addMessage stores the message of an entry. Its id is that of the entry: each block of a reply is
// an entry of its own, with the same id of the API.
func (r *claudeCodeReader) addMessage(row *row, entry object) error {
	source := entry.get("message").object()
	if source != nil && source.get("content").isEmpty() {
		r.summary.Empty++
		return nil
	}
	m := object{{"id", entry.get("uuid")}, {"role", entry.get("type")}}.with("content", source.get("content"))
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

// parentOf returns the index of the parent of row i, or -1.
func (s *claudeCodeSession) parentOf(i int) int {
	if parent, known := s.index[s.rows[i].parent]; known {
		return parent
	}
	if s.rows[i].parent == 0 && s.typed[i] && s.typed[0] {
		return -1 // the user has rewound to the first prompt
	}
	return i - 1 // the chain has a gap
}

// keepLastBranch drops what the user has rewound, and returns how many messages that is. Parallel
// calls and their results are siblings, too, so only a typed prompt begins a branch.
func (s *claudeCodeSession) keepLastBranch() (dropped int) {
	leaf := len(s.rows) - 1
	for leaf >= 0 && s.rows[leaf].omitted() {
		leaf--
	}
	kept := make([]bool, len(s.rows))
	for i := leaf; i >= 0 && !kept[i]; i = s.parentOf(i) {
		kept[i] = true
	}
	var branch []row
	for i, row := range s.rows {
		parent := s.parentOf(i)
		kept[i] = kept[i] || !s.typed[i] && parent >= 0 && kept[parent]
		switch {
		case row.omitted():
		case kept[i]:
			branch = append(branch, row)
		default:
			dropped++
		}
	}
	s.rows = branch
	return dropped
}

func (r *claudeCodeReader) finish() error {
	for _, s := range r.sessions {
		r.summary.Branches += s.keepLastBranch()
		if err := r.emitGroup(&s.group); err != nil {
			return err
		}
	}
	return nil
}
