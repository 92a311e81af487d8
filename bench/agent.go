package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// agent makes the messages of coding agents in OpenAI's format. An exchange is a question, two tool
// calls that each return some source code, and a reply: about 6 KB.
type agent struct {
	questions, outputs, replies []string // JSON strings
	age                         int      // the fewest steps of a history
}

// agentTexts is how many different texts of each kind there are.
const agentTexts = 4096

// newAgent takes its source code from Go's standard library.
func newAgent() (*agent, error) { return newAgentOf(agentTexts, "net/http") }

// newAgentOf returns an agent with so many texts of each kind, and source code from these packages.
func newAgentOf(texts int, packages ...string) (*agent, error) {
	var files []string
	root := output("go", "env", "GOROOT")
	for _, p := range packages {
		found, _ := filepath.Glob(filepath.Join(root, "src", p, "*.go")) // the pattern is valid
		files = append(files, found...)
	}
	var code, prose strings.Builder
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		code.Write(text)
	}
	if code.Len() == 0 {
		return nil, errors.New("no source code in `go env GOROOT`/src")
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for prose.Len() < 256*texts {
		prose.WriteString(words[rng.IntN(len(words))] + " ")
	}
	excerpts := func(text string, mean int) []string { return excerptsOf(text, rng, texts, mean) }
	return &agent{questions: excerpts(prose.String(), 200), outputs: excerpts(code.String(), 2000), replies: excerpts(prose.String(), 1000)}, nil
}

// aged returns the same agent with old chats.
func (a *agent) aged() *agent {
	old := *a
	old.age = oldChatSteps
	return &old
}

// excerptsOf returns so many random parts of a text as JSON strings, of about mean bytes on average.
func excerptsOf(text string, rng *rand.Rand, count, mean int) (all []string) {
	for range count {
		n := min(20+int(rng.ExpFloat64()*float64(mean)), 10*mean)
		at := rng.IntN(len(text) - n)
		// A string always encodes.
		quoted, _ := json.Marshal(strings.ToValidUTF8(text[at:at+n], ""))
		all = append(all, string(quoted))
	}
	return all
}

// step returns what a conversation appends before its model request number n. All stores get the
// same.
func (a *agent) step(conversation, n int) [][]byte {
	rng := rand.New(rand.NewPCG(uint64(conversation), uint64(n)))
	pick := func(texts []string) string { return texts[rng.IntN(len(texts))] }
	if n%3 > 0 {
		id := rng.Uint64()
		return [][]byte{
			fmt.Appendf(nil, `{"role":"assistant","content":null,"tool_calls":[{"id":"call_%016x","type":"function",`+
				`"function":{"name":"read_file","arguments":"{\"path\":\"src/%d.go\"}"}}]}`, id, rng.IntN(999)),
			fmt.Appendf(nil, `{"role":"tool","tool_call_id":"call_%016x","content":%s}`, id, pick(a.outputs)),
		}
	}
	question := fmt.Appendf(nil, `{"role":"user","content":%s}`, pick(a.questions))
	if n == 0 {
		return [][]byte{question}
	}
	return [][]byte{fmt.Appendf(nil, `{"role":"assistant","content":%s}`, pick(a.replies)), question}
}

// history returns the first steps of a conversation, and their number. They exceed the budget by
// different amounts, so that the conversations are not all cut at the same time.
func (a *agent) history(conversation, tokens int) (messages [][]byte, steps int) {
	const bytesPerToken = 4
	for size := 0; steps < a.age || size < tokens*bytesPerToken*(110+conversation%30)/100; steps++ {
		for _, m := range a.step(conversation, steps) {
			messages, size = append(messages, m), size+len(m)
		}
	}
	return messages, steps
}
