package main

import (
	"fmt"
	"net/http"
	"strings"
)

// An application has users, and sends the same tools and instructions with every question.

const (
	chatsPerUser     = 20
	applicationTools = 30
	instructionBytes = 8000
)

func userOf(conversation int) string { return fmt.Sprint("u", conversation/chatsPerUser) }

// ownerHeader has the gateway check that the conversation is its user's.
func ownerHeader(conversation int) http.Header {
	return http.Header{"X-Fastpaca-Settings": {fmt.Sprintf(`{"owner":{"user":%q}}`, userOf(conversation))}}
}

// application has the JSON that all its requests to the gateway repeat.
type application struct {
	tools, instructions string
}

// newApplication takes its prose from the agent.
func newApplication(a *agent) application {
	var tools []string
	for i := range applicationTools {
		tools = append(tools, fmt.Sprintf(`{"type":"function","function":{"name":"tool_%d","description":%s,"parameters":`+
			`{"type":"object","properties":{"path":{"type":"string","description":%s},"limit":{"type":"integer"}},"required":["path"]}}}`,
			i, a.questions[2*i], a.questions[2*i+1]))
	}
	var prose strings.Builder
	for i := 0; prose.Len() < instructionBytes; i++ {
		quoted := a.questions[2*applicationTools+i]
		prose.WriteString(quoted[1 : len(quoted)-1])
	}
	return application{tools: strings.Join(tools, ","), instructions: `{"role":"system","content":"` + prose.String() + `"}`}
}

// request returns the body of a streamed Chat Completion.
func (a application) request(question string) []byte {
	return fmt.Appendf(nil, `{"model":"m","stream":true,"tools":[%s],"messages":[%s,%s]}`, a.tools, a.instructions, question)
}
