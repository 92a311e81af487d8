package chatfile

import (
	"errors"
	"fmt"
	"slices"
)

// claude reads a conversation of Claude's conversations.json. Newer exports link each message to
// its parent, and then hold the abandoned branches, too.
func (r *reader) claude(d *draft, o object) error {
	d.ID = o.get("uuid").text()
	d.CreatedMs, _ = parseTime(o.get("created_at").text()) // else the first message's
	d.UpdatedMs, _ = parseTime(o.get("updated_at").text())
	r.setMetadata(&d.Conversation, object{{"title", o.get("name")}, {"source", quoted("claude")}})
	list := o.get("chat_messages")
	if !list.is('[') && !list.isNull() {
		return errors.New(`"chat_messages" is not an array`)
	}
	t := claudeTree(list.list())
	branch, err := t.branch(o.get("current_leaf_message_uuid").text(), &r.summary)
	if err != nil {
		return err
	}
	for _, n := range branch {
		if err := r.claudeMessage(d, n); err != nil {
			return fmt.Errorf("message %s: %w", n.id, err)
		}
	}
	return nil
}

// claudeRoot is the parent of a first message.
const claudeRoot = "00000000-0000-4000-8000-000000000000"

// claudeTree links messages by their parents. Where those are missing or name no message, the order
// of the list counts.
func claudeTree(list []value) (t tree) {
	messages, ids := make([]object, len(list)), map[string]bool{}
	for i, v := range list {
		messages[i] = v.object()
		ids[messages[i].get("uuid").text()] = true
	}
	delete(ids, "")
	linked := slices.ContainsFunc(messages, func(m object) bool { return ids[m.get("parent_message_uuid").text()] })
	previous := ""
	for i, m := range messages {
		id, parent := m.get("uuid").text(), m.get("parent_message_uuid").text()
		if id == "" || t.nodes[id] != nil {
			id = fmt.Sprint("#", i+1)
		}
		if !linked || !ids[parent] && parent != claudeRoot {
			parent = previous
		}
		ms, _ := parseTime(m.get("created_at").text())
		t.add(id, parent, m, ms)
		previous = id
	}
	if !linked {
		t.newest = t.nodes[previous] // whatever the times say
	}
	return t
}

// claudeMessage adds a message to d. Claude has tool calls, their results and the reply in one
// message. Providers want results in a message of their own, so it may become several.
func (r *reader) claudeMessage(d *draft, n *node) error {
	role, err := r.role(n.message.get("sender").text())
	if err != nil {
		return err
	}
	parts := claudeParts(n.message)
	if len(parts) == 0 {
		r.summary.Empty++
	}
	isResult := func(p value) bool { return p.object().get("type").text() == "tool_result" }
	for i := 1; len(parts) > 0; i++ {
		results := isResult(parts[0])
		end := slices.IndexFunc(parts, func(p value) bool { return isResult(p) != results })
		if end < 0 {
			end = len(parts)
		}
		id, as := n.message.get("uuid").text(), role
		if results {
			as = "tool"
		}
		if i > 1 && id != "" {
			id = fmt.Sprint(id, "-", i)
		}
		if err := r.add(d, partsMessage(id, as, parts[:end]), n.timeMs); err != nil {
			return err
		}
		parts = parts[end:]
	}
	return nil
}

// claudeParts converts the attachments and the content of a message. Older exports have only a
// "text".
func claudeParts(m object) (parts []value) {
	add := func(kind, text string) {
		if text != "" {
			parts = append(parts, textPart(kind, text))
		}
	}
	for _, file := range slices.Concat(m.get("attachments").list(), m.get("files").list()) {
		if o := file.object(); o.get("extracted_content").text() != "" {
			add("text", "Attachment "+o.get("file_name").text()+":\n"+o.get("extracted_content").text())
		} else {
			parts = append(parts, otherPart(file))
		}
	}
	files := len(parts)
	for _, v := range m.get("content").list() {
		switch block := v.object(); block.get("type").text() {
		case "text", "voice_note":
			add("text", block.get("text").text())
		case "thinking":
			add("reasoning", block.get("thinking").text())
		case "tool_use":
			parts = append(parts, toolCall(block.get("name"), block.get("input")))
		case "tool_result":
			output := block.get("content")
			if text, others := joinTexts(output.list()); output.is('[') && others == nil {
				output = quoted(text)
			}
			parts = append(parts, toolResult(output))
		case "token_budget":
		default:
			parts = append(parts, otherPart(v))
		}
	}
	if len(parts) == files {
		add("text", m.get("text").text())
	}
	return parts
}
