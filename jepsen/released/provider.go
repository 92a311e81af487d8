package released

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
)

// providerURL returns the base URL of a mock of OpenAI's Chat Completions, for the gateway. The
// mock has no state, so all servers share it, and it runs until the process ends.
var providerURL = sync.OnceValue(func() string {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/chat/completions", serveCompletion)
	return httptest.NewServer(mux).URL + "/v1"
})

// serveCompletion replies "re: " and the text of the last message. It declines "Decline this."
func serveCompletion(w http.ResponseWriter, r *http.Request) {
	var request struct{ Messages []struct{ Content string } }
	err := json.NewDecoder(r.Body).Decode(&request)
	if err != nil || len(request.Messages) == 0 {
		http.Error(w, "the mock needs messages whose content is a string", http.StatusBadRequest)
		return
	}
	reply := "re: " + request.Messages[len(request.Messages)-1].Content
	finish := "stop"
	if reply == "re: Decline this." {
		reply = ""
		finish = "content_filter"
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"id":"chatcmpl-1","object":"chat.completion","model":"recorded-model",`+
		`"choices":[{"index":0,"message":{"role":"assistant","content":%s},"finish_reason":%q}],`+
		`"usage":{"prompt_tokens":20,"completion_tokens":2,"prompt_tokens_details":{"cached_tokens":8}}}`, quote(reply), finish)
}
