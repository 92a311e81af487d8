package gateway

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

func TestRetryKeepsTheFilesOfTheNewestQuestion(t *testing.T) {
	photo := func(name string) []byte {
		return []byte(`{"role":"user","content":[{"type":"image_url","image_url":{"url":"photo-` + name + `"}}]}`)
	}
	reply := []byte(`{"role":"assistant","content":"Nice"}`)
	call := []byte(`{"role":"assistant","tool_calls":[{"id":"c1","type":"function","function":{"name":"look","arguments":"{}"}}]}`)
	result := []byte(`{"role":"tool","tool_call_id":"c1","content":[{"type":"image_url","image_url":{"url":"photo-result"}}]}`)
	plainResult := []byte(`{"role":"tool","tool_call_id":"c1","content":"See."}`)
	screen := func(name string) []byte {
		return []byte(`{"type":"computer_call_output","call_id":"c1","output":{"type":"computer_screenshot","file_id":"photo-` + name + `"}}`)
	}
	cases := []struct {
		name   string
		list   [][]byte
		inputs int // counts the messages at its end that are new
		kept   []string
	}{
		{"question", [][]byte{photo("old"), reply, photo("new")}, 1, []string{"photo-new"}},
		{"tool loop", [][]byte{photo("old"), reply, photo("new"), call, result}, 1, []string{"photo-new", "photo-result"}},
		{"files after a result", [][]byte{photo("old"), reply, photo("new"), call, plainResult, photo("result")}, 2, []string{"photo-new", "photo-result"}},
		{"screenshots", [][]byte{photo("new"), call, screen("old"), call, screen("result")}, 1, []string{"photo-new", "photo-result"}},
		{"prefill", [][]byte{photo("old"), reply, photo("new"), reply}, 2, []string{"photo-new"}},
		{"two messages and a prefill", [][]byte{photo("old"), reply, photo("new"), photo("next"), reply}, 3, []string{"photo-new", "photo-next"}},
		{"earlier loop", [][]byte{photo("old"), call, result, reply, photo("new")}, 1, []string{"photo-new"}},
		{"question without a reply", [][]byte{photo("old"), photo("new")}, 1, []string{"photo-new"}},
	}
	for _, c := range cases {
		x := pendingTurn{input: c.list[len(c.list)-c.inputs:]}
		x.rung = x.rung.WithFiles(x.describeFiles(c.list))
		fields := x.withoutRejectedFiles(jsonscan.Fields{{"messages", jsonscan.AppendList(nil, c.list)}}, "messages")
		require.Equal(t, c.kept, regexp.MustCompile(`photo-\w+`).FindAllString(string(fields.Encode()), -1), c.name)
		require.Equal(t, len(listFiles(c.list))-len(c.kept), x.filesLeftOut, c.name)
	}
}
