package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/fastpaca/context-store/client"
)

// conversation is a conversation of a set, with its questions.
type conversation struct {
	messages  []client.Message
	questions []question
	seqs      map[string]int64 // by the set's id of a message
}

// question is a question, and the seqs of the messages that the set's authors name as its evidence.
type question struct {
	text     string
	evidence []int64
}

func (c *conversation) addMessage(id, role, text string) {
	if c.seqs == nil {
		c.seqs = map[string]int64{}
	}
	c.messages = append(c.messages, client.Text(role, text))
	c.seqs[id] = int64(len(c.messages))
}

// addQuestion adds a question, unless none of its evidence is in the conversation.
func (c *conversation) addQuestion(text string, ids []string) {
	q := question{text: text}
	for _, id := range ids {
		if seq, ok := c.seqs[id]; ok && !slices.Contains(q.evidence, seq) {
			q.evidence = append(q.evidence, seq)
		}
	}
	if len(q.evidence) > 0 {
		c.questions = append(c.questions, q)
	}
}

// load reads a directory of BEAM, or a file of REALTALK or LoCoMo.
func load(path string) ([]conversation, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		c, err := loadBEAM(path)
		return []conversation{c}, err
	}
	// A file has one conversation, or a list of them.
	var list []json.RawMessage
	if readJSON(path, &list) != nil {
		list = make([]json.RawMessage, 1)
		if err := readJSON(path, &list[0]); err != nil {
			return nil, err
		}
	}
	var all []conversation
	for _, raw := range list {
		c, err := parseSessions(raw)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

func readJSON(path string, v any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, v)
}

func loadBEAM(dir string) (c conversation, err error) {
	var batches []struct {
		Turns [][]struct {
			ID            int
			Role, Content string
		}
	}
	if err := readJSON(filepath.Join(dir, "chat.json"), &batches); err != nil {
		return c, err
	}
	for _, batch := range batches {
		for _, m := range slices.Concat(batch.Turns...) {
			c.addMessage(fmt.Sprint(m.ID), m.Role, m.Content)
		}
	}
	var byAbility map[string][]struct {
		Question string
		Sources  any `json:"source_chat_ids"`
	}
	if err := readJSON(filepath.Join(dir, "probing_questions", "probing_questions.json"), &byAbility); err != nil {
		return c, err
	}
	for _, ability := range slices.Sorted(maps.Keys(byAbility)) {
		for _, q := range byAbility[ability] {
			c.addQuestion(q.Question, leaves(q.Sources))
		}
	}
	return c, nil
}

// leaves returns the scalars in nested lists and objects.
func leaves(v any) (all []string) {
	switch v := v.(type) {
	case map[string]any:
		return leaves(slices.Collect(maps.Values(v)))
	case []any:
		for _, element := range v {
			all = append(all, leaves(element)...)
		}
		return all
	}
	return []string{fmt.Sprint(v)}
}

// parseSessions reads a conversation of two people, as REALTALK and LoCoMo store it. The questions
// name the speakers, so each message starts with its speaker's name.
func parseSessions(raw []byte) (c conversation, err error) {
	var file struct {
		Conversation map[string]json.RawMessage
		QA           []struct {
			Question string
			Evidence []string
			Category int
		}
	}
	if err := json.Unmarshal(raw, &file); err != nil {
		return c, err
	}
	sessions := file.Conversation
	if sessions == nil { // REALTALK has them at the top level
		if err := json.Unmarshal(raw, &sessions); err != nil {
			return c, err
		}
	}
	user := ""
	for n := 1; sessions[fmt.Sprint("session_", n)] != nil; n++ {
		var session []struct {
			ID            string `json:"dia_id"`
			Speaker, Text string
			CleanText     string `json:"clean_text"`
		}
		if err := json.Unmarshal(sessions[fmt.Sprint("session_", n)], &session); err != nil {
			return c, err
		}
		for _, m := range session {
			user = cmp.Or(user, m.Speaker)
			role := "assistant"
			if m.Speaker == user {
				role = "user"
			}
			c.addMessage(m.ID, role, m.Speaker+": "+cmp.Or(m.Text, m.CleanText))
		}
	}
	const adversarial = 5 // these questions have no answer
	for _, q := range file.QA {
		if q.Category != adversarial {
			c.addQuestion(q.Question, q.Evidence)
		}
	}
	return c, nil
}
