package transfer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard"
)

const (
	datedQuestion   = `{"role":"user","content":"Q","created_at":"2020-02-01T00:00:00Z"}`
	undatedQuestion = `{"role":"user","content":"Q"}`
	undatedReply    = `{"role":"assistant","content":"A"}`
)

func (s *testStore) looksOld(id string) bool {
	return strings.Contains(s.do("GET", "/v1/contexts?updated_before=2021-01-01", ""), fmt.Sprintf(`"id":%q`, id))
}

func TestImportTakesNoCreationForLastUse(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	for i, c := range []struct {
		fields string
		isOld  bool
	}{
		{`"messages":[` + undatedQuestion + `]`, false},
		{`"messages":[]`, false},
		{`"updated_at":"yesterday","messages":[` + undatedQuestion + `]`, false},
		{`"messages":[` + datedQuestion + `,` + undatedReply + `,` + undatedQuestion + `,` + undatedReply + `]`, false},
		{`"chat_messages":[{"sender":"human","text":"Q"}]`, false},
		{`"messages":[` + datedQuestion + `,` + undatedReply + `]`, true},
		{`"updated_at":"2020-03-01T00:00:00Z","messages":[` + undatedQuestion + `]`, true},
	} {
		id := fmt.Sprint("chat-", i)
		code, said := s.importText(fmt.Sprintf(`{"uuid":%q,"created_at":"2020-01-01T00:00:00Z",%s}`, id, c.fields))
		require.Zero(t, code, said)
		require.Equal(t, c.isOld, s.looksOld(id), c.fields)
		require.Equal(t, !c.isOld, strings.Contains(said, "the time of the import"), said)
		require.Contains(t, s.do("GET", contextPath(id), ""), `"created_at":"2020-01-01T00:00:00.000Z"`)
	}
}

func TestRepeatedImportKeepsTheDateOfAChange(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	const foreign = `{"id":"c","messages":[` + datedQuestion + `]}`
	isOldAfter := func(file string) bool {
		code, said := s.importText(file)
		require.Zero(t, code, said)
		return s.looksOld("c")
	}
	require.True(t, isOldAfter(foreign))
	export := string(s.export())
	require.True(t, isOldAfter(foreign))
	require.True(t, isOldAfter(export))
	s.do("PATCH", "/v1/contexts/c/metadata", `{"metadata":{"title":"Renamed today"}}`)
	require.False(t, isOldAfter(foreign))
	require.False(t, isOldAfter(export))
}

func TestImportFindsTheNewestMessage(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	const reply = `{"role":"assistant","content":"A","created_at":"2020-02-15T00:00:00Z"}`
	for i, c := range []struct{ messages, want string }{
		{undatedQuestion + `,` + reply, "2020-02-15"}, // and renamed later
		{undatedQuestion, "2020-03-01"},
		{reply + `,` + undatedQuestion, "2020-03-01"},
	} {
		id := fmt.Sprint("chat-", i)
		code, said := s.importText(fmt.Sprintf(`{"id":%q,"created_at":"2020-01-01T00:00:00Z","updated_at":"2020-03-01T00:00:00Z","messages":[%s]}`, id, c.messages))
		require.Zero(t, code, said)
		require.Contains(t, s.do("GET", contextPath(id), ""), `"updated_at":"2020-03-01T00:00:00.000Z","last_message_at":"`+c.want, c.messages)
	}
}
