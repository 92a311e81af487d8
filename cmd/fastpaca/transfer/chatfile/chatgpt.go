package chatfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// chatGPT reads a conversation of ChatGPT's conversations.json. Its "mapping" is a tree of nodes by
// id, which branches where a question was edited or a reply regenerated. "current_node" is the leaf
// of the branch that the user saw last.
func (r *reader) chatGPT(d *draft, o object) (err error) {
	d.ID = cmp.Or(o.get("conversation_id").text(), o.get("id").text())
	d.CreatedMs, _ = parseTime(o.get("create_time").text()) // else the first message's
	d.UpdatedMs, _ = parseTime(o.get("update_time").text())
	r.setMetadata(&d.Conversation, object{{"title", o.get("title")}, {"source", quoted("chatgpt")}})
	t := tree{}
	for _, f := range o.get("mapping").object() {
		node := f.value.object()
		m := node.get("message").object()
		ms, _ := parseTime(m.get("create_time").text())
		t.add(f.name, node.get("parent").text(), m, ms)
	}
	branch, err := t.branch(o.get("current_node").text(), &r.summary)
	if err != nil {
		return err
	}
	steps, err := r.chatGPTSteps(branch)
	if err != nil {
		return err
	}
	for _, s := range steps {
		if err := r.add(d, s.converted(), s.timeMs); err != nil {
			return fmt.Errorf("message %s: %w", s.id, err)
		}
	}
	return nil
}

// chatGPTStep is a message to be imported.
type chatGPTStep struct {
	*node
	role  string
	tool  value // the name of the tool, if the message is a call
	parts []value
}

// chatGPTSteps converts a branch, so that each call has exactly one result: a window leaves out
// any other.
func (r *reader) chatGPTSteps(branch []*node) (steps []chatGPTStep, _ error) {
	for _, n := range branch {
		content, author := n.message.get("content").object(), n.message.get("author").object()
		s := chatGPTStep{node: n, parts: chatGPTParts(content)}
		if len(s.parts) == 0 {
			r.summary.Empty++
			continue
		}
		role, err := r.role(author.get("role").text())
		if err != nil {
			return nil, fmt.Errorf("message %s: %w", n.id, err)
		}
		s.role = role
		previous := &chatGPTStep{}
		if len(steps) > 0 {
			previous = &steps[len(steps)-1]
		}
		switch to := n.message.get("recipient"); {
		case content.get("content_type").text() == "user_editable_context":
			s.role = "system" // custom instructions
		case role == "tool" && previous.role == "tool":
			// The browser returns a message for each page.
			previous.parts = append(previous.parts, s.parts...)
			continue
		case role == "tool" && previous.tool == nil: // a search that ChatGPT has started
			name := quoted(cmp.Or(author.get("name").text(), "tool"))
			steps = append(steps, chatGPTStep{node: &node{id: n.id, timeMs: n.timeMs}, role: "assistant", tool: name})
		case role == "assistant" && to.text() != "" && to.text() != "all":
			s.tool = to
		case role == "assistant":
			s.parts = withCitations(s.parts, n.message.get("metadata").object())
		}
		steps = append(steps, s)
	}
	return steps, nil
}

// converted returns the message for the store.
func (s *chatGPTStep) converted() object {
	parts := s.parts
	switch {
	case s.role == "tool":
		text, others := joinTexts(withCitations(parts, nil))
		if text == "" && others != nil { // DALL-E
			text = "(a file that the export does not include)"
		}
		parts = append([]value{toolResult(quoted(text))}, others...)
	case s.tool != nil:
		text, others := joinTexts(parts)
		payload := quoted(text).embedded()
		if !payload.is('{') {
			payload = object{{"input", quoted(text)}}.json()
		}
		parts = append([]value{toolCall(s.tool, payload)}, others...)
	}
	out := partsMessage(s.message.get("id").text(), s.role, parts)
	if model := s.message.get("metadata").object().get("model_slug"); model.is('"') {
		out = out.with("metadata", object{{"model", model}}.json())
	}
	return out
}

// chatGPTParts converts the content of a message. Each content_type has its own fields.
func chatGPTParts(content object) (parts []value) {
	add := func(kind string, text value) {
		if text.text() != "" {
			parts = append(parts, textPart(kind, text.text()))
		}
	}
	switch kind := content.get("content_type").text(); {
	case content.get("parts").is('['): // text, multimodal_text
		for _, p := range content.get("parts").list() {
			if spoken := p.object().get("text"); spoken.is('"') { // audio_transcription
				p = spoken
			}
			if add("text", p); p.is('{') {
				parts = append(parts, otherPart(p))
			}
		}
	case kind == "thoughts":
		for _, thought := range content.get("thoughts").list() {
			add("reasoning", thought.object().get("content"))
		}
	case kind == "reasoning_recap": // "Thought for 5 seconds"
	default: // code, execution_output, tether_quote, tether_browsing_display and others
		known := false
		for _, name := range []string{"user_profile", "user_instructions", "model_set_context", "text", "result"} {
			add("text", content.get(name))
			known = known || content.index(name) >= 0
		}
		if !known && len(content) > 1 {
			parts = append(parts, otherPart(content.json()))
		}
	}
	return parts
}

// joinTexts returns the text parts as one text, and the others.
func joinTexts(parts []value) (text string, others []value) {
	var texts []string
	for _, p := range parts {
		if o := p.object(); o.get("type").text() == "text" {
			texts = append(texts, o.get("text").text())
		} else {
			others = append(others, p)
		}
	}
	return strings.Join(texts, "\n"), others
}

// tree is the messages of a conversation that has branches.
type tree struct {
	nodes    map[string]*node
	newest   *node // the last one added, of those with the latest time
	messages int
}

type node struct {
	id, parent string
	message    object // nil in a root
	timeMs     int64
}

func (t *tree) add(id, parent string, message object, timeMs int64) {
	if t.nodes == nil {
		t.nodes = map[string]*node{}
	}
	n := &node{id, parent, message, timeMs}
	if t.nodes[id] = n; t.newest == nil || timeMs >= t.newest.timeMs {
		t.newest = n
	}
	if message != nil {
		t.messages++
	}
}

// branch returns the messages from the root to leaf, or to the newest message if there is no such
// node. It counts the others in s.
func (t *tree) branch(leaf string, s *Summary) (branch []*node, _ error) {
	steps := 0
	for n := cmp.Or(t.nodes[leaf], t.newest); n != nil; n = t.nodes[n.parent] {
		if steps++; steps > len(t.nodes) {
			return nil, errors.New("the parents of its messages form a cycle")
		}
		if n.message != nil {
			branch = append(branch, n)
		}
	}
	slices.Reverse(branch)
	s.Branches += t.messages - len(branch)
	return branch, nil
}
