// Takes a turn with the client that oapi-codegen writes beside this file: turn URL. It prints the
// window for the model, and the seq of its reply.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// appendMessage stores a message, and returns its seq.
func appendMessage(store *ClientWithResponses, role string, content any) int64 {
	var body AppendMessagesJSONBody
	if err := body.FromAppendOne(AppendOne{Message: NewMessage{Role: &role, Content: content}}); err != nil {
		log.Fatal(err)
	}
	params := &AppendMessagesParams{Create: new(true)}
	response := must(store.AppendMessagesWithResponse(context.Background(), "chat", params, AppendMessagesJSONRequestBody(body)))
	if response.JSON201 == nil {
		log.Fatalf("%s", response.Body)
	}
	return must(response.JSON201.AsAppendedOne()).Seq
}

func main() {
	store := must(NewClientWithResponses(os.Args[1]))
	appendMessage(store, "user", "Hello?")
	params := &GetWindowParams{Format: new(GetWindowParamsFormat("openai"))}
	response := must(store.GetWindowWithResponse(context.Background(), "chat", params))
	if response.JSON200 == nil {
		log.Fatalf("%s", response.Body)
	}
	window := must(response.JSON200.AsRenderedWindow())
	seq := appendMessage(store, "assistant", "Hello.")
	fmt.Println(string(must(json.Marshal(window.Messages))), seq)
}
