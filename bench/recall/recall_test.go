package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
)

func TestEachSetIsScored(t *testing.T) {
	const sessions = `"session_1":[{"dia_id":"D1:1","speaker":"A","text":"One."}],
		"session_2":[{"dia_id":"D2:1","speaker":"B","clean_text":"Two."},{"dia_id":"D2:2","speaker":"A","text":"Three."}]`
	const qa = `"qa":[{"question":"Which?","evidence":["D1:1","D2:2","D2:2","D9:9"],"category":1},
		{"question":"Adversarial?","evidence":["D1:1"],"category":5},{"question":"None?","evidence":[]}]`
	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "beam", "probing_questions"), 0o700))
	for name, content := range map[string]string{
		"realtalk.json": `{` + sessions + `,` + qa + `}`,
		"locomo.json":   `[{"conversation":{` + sessions + `},` + qa + `}]`,
		"beam/chat.json": `[{"turns":[[{"id":0,"role":"user","content":"One."},{"id":1,"role":"assistant","content":"Two."}],
			[{"id":4,"role":"user","content":"Three."}]]}]`,
		"beam/probing_questions/probing_questions.json": `{"a":[{"question":"None?"}],
			"b":[{"question":"Which?","source_chat_ids":{"first":[0],"second":[4,4]}}]}`,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
	}
	for _, name := range []string{"realtalk.json", "locomo.json", "beam"} {
		all, err := load(filepath.Join(dir, name))
		require.NoError(t, err)
		c := all[0]
		require.Len(t, c.messages, 3, name)
		require.Equal(t, "assistant", c.messages[1].Role, name)
		require.Len(t, c.questions, 1, name)

		var s score
		newest := []client.Message{{Seq: 2}, {Seq: 3}}
		s.add(c.questions[0], &client.Window{Messages: newest})
		s.add(c.questions[0], &client.Window{Messages: newest, Recalled: []client.Recalled{{Seq: 1}}})
		require.Equal(t, score{questions: 2, evidence: 1.5, complete: 1}, s, name)
	}
}

func TestRealMemIsScored(t *testing.T) {
	const told = `{"session_uuid":"a","dialogue_turns":[{"speaker":"User","content":"The hotel Alpenrose has a sauna."}]},`
	const other = `{"session_uuid":"b","dialogue_turns":[{"speaker":"User","content":"The weather."}]},`
	const asked = `{"session_uuid":"c","dialogue_turns":[{"speaker":"User","is_query":true,"content":"Which hotel?"},
		{"speaker":"Assistant","memory_used":[{"session_uuid":"a","content":"Likes the hotel Alpenrose, sauna"},{"session_uuid":"later"}]}]}`
	path := filepath.Join(t.TempDir(), "user.json")
	require.NoError(t, os.WriteFile(path, []byte(`{"dialogues":[`+told+strings.Repeat(other, 20)+asked+`]}`), 0o600))
	chats, err := loadRealMem(path)
	require.NoError(t, err)
	question := chats[21].Turns[0]
	require.Equal(t, set{"alpenrose": true, "sauna": true}, question.facts)

	var s realScore
	messages := []client.Message{client.User(`user: "Yes.\nSauna"`), client.User(question.Content)}
	s.add(question, &client.Window{Messages: messages[1:]}, "u-")
	s.add(question, &client.Window{Messages: messages, Recalled: []client.Recalled{{ContextID: "u-a"}}}, "u-")
	require.Equal(t, realScore{questions: 2, chats: 1, facts: 0.5}, s)
}
