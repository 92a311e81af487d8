package gateway

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// For a large node: -slow-calls 6000 -open-files 20000.
var (
	slowCalls   = flag.Int("slow-calls", 600, "the concurrent calls of TestSlowCalls")
	openFiles   = flag.Int("open-files", 512, "its node's limit of open files")
	memoryLimit = flag.String("memory-limit", "0", "its node's FASTPACA_MEMORY_LIMIT_BYTES")
)

var callLimitSeries = regexp.MustCompile(`fastpaca_gateway_requests_limit\S* (\d+)`)

// All clients connect at once. Each call either waits for the model and then succeeds, or gets a 503.
func TestSlowCalls(t *testing.T) {
	suite.Need(t, suite.E2E)
	var waiting, rejected atomic.Int64
	replies := make(chan struct{})
	model := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet { // it states no limit
			http.NotFound(w, r)
			return
		}
		waiting.Add(1)
		<-replies
		fmt.Fprint(w, `{"choices":[{"message":{"role":"assistant","content":"Yes."},"finish_reason":"stop"}]}`)
	}))
	defer model.Close()
	url := startWithOpenFiles(t, "FASTPACA_OPENAI_BASE_URL="+model.URL+"/v1", "FASTPACA_MEMORY_LIMIT_BYTES="+*memoryLimit)
	_, metrics := sendOnce(t, "GET", url+"/metrics", "")
	limit, err := strconv.Atoi(callLimitSeries.FindStringSubmatch(metrics)[1])
	require.NoError(t, err)

	const question = `{"model":"m","messages":[{"role":"user","content":"Well?"}]}`
	var calls sync.WaitGroup
	defer calls.Wait()
	defer close(replies)
	for i := range *slowCalls {
		calls.Go(func() {
			status, text := sendPastBursts(t, fmt.Sprintf("%s/v1/gateway/c%d/v1/chat/completions", url, i), question)
			if status != http.StatusOK {
				assert.Contains(t, text, fmt.Sprint("at most 7/8 of ", limit))
				rejected.Add(1)
			}
		})
	}
	isSettled := func() bool { return waiting.Load()+rejected.Load() == int64(*slowCalls) }
	require.Eventually(t, isSettled, 5*time.Minute, 10*time.Millisecond)
	t.Logf("%d calls wait for the model, and %d got 503", waiting.Load(), rejected.Load())
	require.EqualValues(t, min(*slowCalls, limit*7/8), waiting.Load())
	status, text := sendPastBursts(t, url+"/v1/contexts/other/messages?create=true", `{"message":{"role":"user","content":"Hello"}}`)
	require.Equal(t, http.StatusCreated, status, text)
}

// startWithOpenFiles starts a node that has -open-files, and returns its URL.
func startWithOpenFiles(t *testing.T, env ...string) string {
	dir := t.TempDir()
	bin, err := proc.Binary(dir)
	require.NoError(t, err)
	limited := filepath.Join(dir, "limited")
	script := fmt.Sprintf("#!/bin/sh\nulimit -n %d && exec '%s' \"$@\"\n", *openFiles, bin)
	require.NoError(t, os.WriteFile(limited, []byte(script), 0o755))
	node, err := proc.Server{Bin: limited, Dir: filepath.Join(dir, "data"), Env: env}.Serve()
	require.NoError(t, err)
	t.Cleanup(func() {
		node.Kill()
		log, _ := os.ReadFile(filepath.Join(dir, "data.log"))
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, "gateway_failed") { // the client's error does not have the cause
				t.Log(line)
			}
		}
	})
	return "http://" + node.Addr.String()
}

// sendPastBursts posts a body again, as an SDK does, while a burst takes the node's CPU or descriptors.
func sendPastBursts(t *testing.T, url, body string) (status int, text string) {
	for {
		status, text = sendOnce(t, "POST", url, body)
		if !strings.Contains(text, "than its CPU can serve") && !strings.Contains(text, "too few file descriptors") {
			return status, text
		}
		assert.Equal(t, http.StatusServiceUnavailable, status)
		time.Sleep(time.Second)
	}
}

// sendOnce sends a request over a new connection, which it keeps open unless the CPU was short.
// It closes that of a GET, which would take a descriptor from the last call.
func sendOnce(t *testing.T, method, url, body string) (status int, text string) {
	request, _ := http.NewRequest(method, url, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	transport := &http.Transport{DisableKeepAlives: method == http.MethodGet}
	t.Cleanup(transport.CloseIdleConnections)
	response, err := transport.RoundTrip(request)
	if !assert.NoError(t, err) {
		return 0, ""
	}
	defer response.Body.Close()
	read, err := io.ReadAll(response.Body)
	assert.NoError(t, err)
	if strings.Contains(string(read), "than its CPU can serve") { // the retry has a connection of its own
		transport.CloseIdleConnections()
	}
	return response.StatusCode, string(read)
}
