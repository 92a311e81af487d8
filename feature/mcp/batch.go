package mcp

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

// maxMCPBatch bounds the messages of a JSON-RPC batch, which older versions of the protocol allow.
// All results stay in memory until the last is done, and so many of the largest reads are about as
// large as a page of messages.
const maxMCPBatch = 50

// batchSize returns the number of JSON-RPC messages in a request, or an error if it is not
// acceptable. The body can be read again.
func batchSize(r *http.Request) (size int, err error) {
	body, err := feature.ReadBody(r.Body)
	if err != nil {
		return 0, err
	}
	r.Body = feature.NewBody(body)
	start := jsonscan.SkipSpace(body, 0)
	if start == len(body) || body[start] != '[' {
		return 1, nil
	}
	batch := jsonscan.Array(body, start)
	for batch.Next() {
		size++
	}
	// The SDK accepts deeper nesting, so it would run messages that were not counted.
	if _, err := batch.End(); err != nil {
		return 0, fmt.Errorf("the batch is not valid JSON: %w", err)
	}
	if size > maxMCPBatch {
		return 0, fmt.Errorf("a batch must have at most %d messages; send the rest in another request", maxMCPBatch)
	}
	return size, nil
}

// rejectRequest writes the JSON-RPC error for a request of which no message has run.
func rejectRequest(w http.ResponseWriter, reason error) error {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusBadRequest)
	problem := jsonrpc.Error{Code: jsonrpc.CodeInvalidRequest, Message: reason.Error()}
	return json.NewEncoder(w).Encode(map[string]any{"jsonrpc": "2.0", "id": nil, "error": problem})
}

// oneAtATime runs the tool calls of a batch one after another, because they count as one request in
// flight. The SDK would start them all at once.
func oneAtATime(next sdk.MethodHandler) sdk.MethodHandler {
	running := make(chan struct{}, 1)
	return func(ctx context.Context, method string, request sdk.Request) (sdk.Result, error) {
		if method == "tools/call" {
			running <- struct{}{}
			defer func() { <-running }()
		}
		return next(ctx, method, request)
	}
}
