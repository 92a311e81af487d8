package programs

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// gemini is the scenario's model behind Google's generateContent. It signs the first call of a reply.
type gemini struct {
	mu        sync.Mutex
	exchanges []*testnode.Exchange
}

type geminiContent struct {
	Role  string
	Parts []struct {
		Text             string
		ThoughtSignature string
		// LiteLLM writes these names with an underscore.
		Call   *struct{ Args json.RawMessage }     `json:"function_call"`
		Result *struct{ Response json.RawMessage } `json:"function_response"`
	}
}

// signaturePrefix tells our signatures from the placeholder that LiteLLM puts in for a lost one.
const signaturePrefix = "signed "

func (c geminiContent) message() testnode.Message {
	m := testnode.Message{Role: c.Role}
	for _, part := range c.Parts {
		m.Text += part.Text
		signature, _ := base64.StdEncoding.DecodeString(part.ThoughtSignature) // a placeholder may be plain text
		if thought, ours := strings.CutPrefix(string(signature), signaturePrefix); ours {
			m.Thought = thought
		}
		if part.Call != nil {
			m.Calls = append(m.Calls, testnode.ToolCall{Arguments: string(part.Call.Args)})
		}
		if part.Result != nil {
			m.Role = "tool"
			m.Text += string(part.Result.Response)
		}
	}
	return m
}

// serve is a testnode.Interceptor.
func (g *gemini) serve(w http.ResponseWriter, r *http.Request, body []byte) bool {
	var request struct {
		System   geminiContent `json:"system_instruction"`
		Contents []geminiContent
	}
	x := &testnode.Exchange{Err: json.Unmarshal(body, &request)}
	request.System.Role = "system"
	x.Messages = append(x.Messages, request.System.message())
	for _, content := range request.Contents {
		x.Messages = append(x.Messages, content.message())
	}
	x.Tokens = len(testnode.ContentOf(x.Messages)) / 4
	g.mu.Lock()
	g.exchanges = append(g.exchanges, x)
	g.mu.Unlock()

	response := testnode.JSON(testnode.Doc{
		"candidates":    []testnode.Doc{{"content": testnode.Doc{"role": "model", "parts": geminiParts(answer(x))}, "finishReason": "STOP"}},
		"usageMetadata": testnode.Doc{"promptTokenCount": x.Tokens, "candidatesTokenCount": 10, "totalTokenCount": x.Tokens + 10},
	})
	if strings.HasSuffix(r.URL.Path, ":streamGenerateContent") {
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprintf(w, "data: %s\n\n", response)
	} else {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, response)
	}
	return true
}

func geminiParts(reply testnode.Message) (parts []testnode.Doc) {
	if reply.Text != "" {
		parts = append(parts, testnode.Doc{"text": reply.Text})
	}
	for i, call := range reply.Calls {
		part := testnode.Doc{"functionCall": testnode.Doc{"name": call.Name, "args": json.RawMessage(call.Arguments)}}
		if i == 0 {
			part["thoughtSignature"] = base64.StdEncoding.EncodeToString([]byte(signaturePrefix + reply.Thought))
		}
		parts = append(parts, part)
	}
	return parts
}

// Take returns the requests since the last call.
func (g *gemini) Take() []*testnode.Exchange {
	g.mu.Lock()
	defer g.mu.Unlock()
	taken := g.exchanges
	g.exchanges = nil
	return taken
}
