package gateway

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
)

// replayEvents is a provider whose question is the JSON of the stream that it shall send: objects
// for events, and strings for raw text.
func replayEvents(w http.ResponseWriter, r *http.Request, body []byte) bool {
	reply := &testnode.Reply{Call: testnode.NewCall(r, body), W: w}
	var events []any
	if err := json.Unmarshal([]byte(reply.Texts()[0]), &events); err != nil {
		http.Error(w, err.Error(), http.StatusNotImplemented)
		return true
	}
	for _, event := range events {
		data, isEvent := event.(doc)
		if !isEvent {
			fmt.Fprint(w, event)
			continue
		}
		name, _ := data["type"].(string) // Chat Completions has none
		reply.Event(name, data)
	}
	return true
}

func TestStoredRepliesEqualThoseOfTheSDKs(t *testing.T) {
	dir := script.Install(t)
	g := newRig(t, 1, nil)
	g.Intercept(replayEvents)
	g.run(t, dir, "node", "deltas.js")
}
