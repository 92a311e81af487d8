package client

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// work is the part of a request that decides its place in the queue. All clients share the cases in
// testdata/work.json.
type work struct {
	// begun work stores the output of a model or a tool, which is already paid for.
	begun bool
	// own is begun work for a turn of this client. Other replies may be copies, as in a bulk load.
	own bool
	// context is the escaped id of the conversation, if the request writes messages.
	context string
	// plain says that it writes messages, and reads no window.
	plain bool
}

var (
	// messageWrite matches the method and path of a request that writes messages.
	messageWrite = regexp.MustCompile(
		`^POST /v1/contexts/[^/]+/(messages|messages/upsert|steps|rewrite)$|^PUT /v1/contexts/[^/]+/messages/[^/]+$`)
	// outputRole matches the role of an assistant or a tool, or the type of such an item without a role.
	outputRole = regexp.MustCompile(
		`(?i)^(assistant|model|ai|gpt|bot|chatbot|agent|tool|tool_?result|function|ipython|reasoning|\w+_call|\w+_output)(Message(Chunk)?)?$`)
)

type begunKey struct{}

// withBegunWork makes all calls with the returned context begun work.
func withBegunWork(ctx context.Context) context.Context {
	return context.WithValue(ctx, begunKey{}, true)
}

// readWork classifies a request that only reads.
func readWork() work { return work{} }

// workOf classifies a request with its encoded body.
func workOf(ctx context.Context, r *Request, body []byte, turns *openTurns) work {
	begun := ctx.Value(begunKey{}) != nil
	path, _, _ := strings.Cut(r.Path, "?")
	id, _ := splitContextPath(path)
	if !messageWrite.MatchString(r.method() + " " + path) {
		return work{begun: begun, own: begun && turns.has(id)}
	}
	query := r.query()
	isCopy := query.Get("import") == "true" // the other store still has its replies
	begun = begun || !isCopy && endsInOutput(body)
	return work{begun: begun, own: begun && turns.has(id), context: id, plain: query.Get("window") != "true"}
}

// messagesOf returns the message or the list of messages of a write, or nil if the body is invalid.
func messagesOf(body []byte) []byte {
	start, end, err := jsonscan.Document(body)
	if err != nil {
		return nil
	}
	return jsonscan.Lookup(body[start:end], "message", "messages")
}

// endsInOutput reports whether the last message of a write is an assistant's or a tool's.
func endsInOutput(body []byte) bool {
	last := messagesOf(body)
	if all := jsonscan.List(last); len(all) > 0 {
		last = all[len(all)-1]
	}
	if outputRole.MatchString(jsonscan.String(jsonscan.Lookup(last, "role", "type"))) {
		return true
	}
	return slices.ContainsFunc(jsonscan.List(jsonscan.Lookup(last, "content", "parts")), isToolResult)
}

// isToolResult recognizes the results that Anthropic, Bedrock and Gemini put into a user's message.
func isToolResult(part []byte) bool {
	return jsonscan.String(jsonscan.Lookup(part, "type")) == "tool_result" ||
		!jsonscan.IsEmpty(jsonscan.Lookup(part, "toolResult", "functionResponse", "function_response"))
}
