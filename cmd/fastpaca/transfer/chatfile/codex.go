package chatfile

import (
	"errors"
	"regexp"
	"slices"
	"strings"
)

// codexReader reads the files in ~/.codex/sessions. Each line has a "type" and a "payload". The
// payloads of "response_item" are the conversation, as items of OpenAI Responses. The other lines
// repeat them for the screen, or hold settings and the summaries of compactions.
type codexReader struct {
	*reader
	sessions []*group
	// forkedFrom is the session whose lines follow, if the current one began as its copy.
	forkedFrom string
	turns      []int // the indexes of the rows that the user has typed
}

func isCodex(first object) bool {
	return first.get("type").text() == "session_meta" && first.get("payload").is('{')
}

func (r *codexReader) add(at Position, entry object) error {
	payload := entry.get("payload").object()
	switch entry.get("type").text() {
	case "session_meta":
		r.begin(payload)
	case "response_item":
		return r.addItem(at, entry)
	case "event_msg":
		if payload.get("type").text() == "thread_rolled_back" {
			return r.rollBack(at, payload.get("num_turns"))
		}
	case "":
		return r.problem(at, errors.New(`it has no "type", as the lines of a Codex session do`))
	}
	return nil
}

// begin starts a session, unless meta is that of the current one or of its origin.
func (r *codexReader) begin(meta object) {
	id := meta.get("id").text()
	isKnown := len(r.sessions) > 0 && (id == r.forkedFrom || id == r.current().id)
	r.forkedFrom = meta.get("forked_from_id").text()
	if isKnown {
		return
	}
	metadata := object{{"source", quoted("codex")}}.with("cwd", slices.Clone(meta.get("cwd")))
	r.sessions = append(r.sessions, &group{id: id, metadata: metadata})
	r.turns = nil
}

func (r *codexReader) current() *group { return r.sessions[len(r.sessions)-1] }

func (r *codexReader) addItem(at Position, entry object) error {
	// Codex writes null for the fields that an item lacks, which the API rejects.
	item := slices.DeleteFunc(entry.get("payload").object(), func(f field) bool { return f.value.isNull() })
	if kind := item.get("type").text(); kind == "ghost_snapshot" || kind == "other" {
		return nil // Codex does not send these to the model
	}
	text := item.json()
	traits, err := r.inspect(text)
	if err != nil {
		return r.problem(at, err)
	}
	row := row{at: at, traits: traits}
	row.timeMs, _ = parseTime(entry.get("timestamp").text()) // else that of the message before
	g := r.current()
	if traits.speaker == speakerUser && !slices.ContainsFunc(item.get("content").list(), isCodexContext) {
		r.turns = append(r.turns, len(g.rows))
	}
	err = r.rows.texts.add(&row, text)
	g.rows = append(g.rows, row)
	return err
}

var openingTag = regexp.MustCompile(`^<([a-z]+(?:_[a-z]+)+|skill)>`)

// isCodexContext reports whether a part of a user message is one that Codex has added, such as
// <environment_context>...</environment_context>. Such a message does not count as a turn.
func isCodexContext(part value) bool {
	text := strings.TrimSpace(part.object().get("text").text())
	if tag := openingTag.FindStringSubmatch(text); tag != nil {
		return strings.HasSuffix(text, "</"+tag[1]+">")
	}
	return strings.HasPrefix(text, "# AGENTS.md instructions")
}

// rollBack drops the last turns, which the user has taken back.
func (r *codexReader) rollBack(at Position, turns value) error {
	n := number(turns.text())
	if n < 0 {
		return r.problem(at, errors.New(`"num_turns" is not a whole number`))
	}
	if n == 0 || len(r.turns) == 0 {
		return nil
	}
	kept := len(r.turns) - int(min(n, int64(len(r.turns))))
	g := r.current()
	r.summary.Branches += len(g.rows) - r.turns[kept]
	g.rows = g.rows[:r.turns[kept]]
	r.turns = r.turns[:kept]
	return nil
}

func (r *codexReader) finish() error {
	for _, g := range r.sessions {
		if err := r.emitGroup(g); err != nil {
			return err
		}
	}
	return nil
}
