package conformance

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// runClaude plays the scenario with the Claude Agent SDK. That SDK has no hook before a model call,
// and compacts its own context. So no policy, budget or record applies, and each call must have all
// earlier steps, also in a new process.
func runClaude(t *testing.T, dir, server string, f form) {
	installClaude(t, dir, "--include=optional")
	f.imageSide = 64 // each call has all screenshots
	s := &scenario{t: t, form: f, server: server}
	provider := httptest.NewServer(s.provider())
	defer provider.Close()
	work := t.TempDir()
	act := func(ctx context.Context, actions ...string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, "node", append([]string{"longrun/claude.js"}, actions...)...)
		cmd.Dir = dir
		// The developer's own key and settings must not reach the SDK.
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + work, "TMPDIR=" + work, "WORK_DIR=" + work,
			"FASTPACA_ADDR=" + server, "MODEL_URL=" + provider.URL}
		// The SDK starts a program, which has to die with the driver.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
		return cmd.CombinedOutput()
	}

	doomed, kill := context.WithCancel(t.Context())
	defer kill()
	s.kill = func() {
		// The SDK hands over its entries in the background, while the model works.
		assert.Eventually(t, func() bool {
			tail, _ := send("GET", server+"/v1/contexts/"+claudeChat(server)+"/tail?limit=10", "")
			return bytes.Contains(tail, fmt.Appendf(nil, "<<step %d>>", f.killedStep-1))
		}, time.Minute, 100*time.Millisecond, "the last finished step is stored")
		kill()
	}
	out, _ := act(doomed, taskMark+" Check all shelves.", "<<user 2>> go ahead", "approve")
	require.Error(t, doomed.Err(), "the driver has ended before it was killed:\n%s", out)
	out, err := act(t.Context(), "<<user 3>> continue")
	require.NoError(t, err, "%s", out)

	require.Equal(t, s.steps+2, len(s.calls))
	require.EqualValues(t, 1, s.deploys.Load(), "the approved tool runs once")
	var finished []string
	for n, call := range s.calls {
		require.True(t, bytes.Contains(call.body, []byte(taskMark)), "call %d has the task", n)
		require.Equal(t, finished, toolBlocks(call.body), "call %d", n)
		if n > 0 && n != s.killedStep {
			finished = append(finished, fmt.Sprint("tool_use call_", n), fmt.Sprint("tool_result call_", n))
		}
	}
	s.chat = claudeChat(server)
	log, chat := bytesOf(s.messages("")), bytesOf(s.messages("&view=live"))
	t.Logf("%d calls have the task and all earlier steps; the log has %d bytes, and the chat %d", len(s.calls), log, chat)
	require.LessOrEqual(t, log, 2*chat)
}

// claudeChat returns the escaped id of the only transcript, or "" if there is none.
func claudeChat(server string) string {
	var list struct{ Contexts []struct{ ID string } }
	response, _ := send("GET", server+"/v1/contexts?prefix=claude:", "")
	if json.Unmarshal(response, &list) != nil || len(list.Contexts) != 1 {
		return ""
	}
	return url.PathEscape(list.Contexts[0].ID)
}

// toolBlocks returns the type and id of each call and result in a request of the Messages API.
func toolBlocks(request []byte) (blocks []string) {
	for _, message := range jsonscan.List(jsonscan.Lookup(request, "messages")) {
		for _, block := range jsonscan.List(jsonscan.Lookup(message, "content")) {
			fields := jsonscan.ParseFields(block)
			if id := fields.Text("id") + fields.Text("tool_use_id"); id != "" {
				blocks = append(blocks, fields.Text("type")+" "+id)
			}
		}
	}
	return blocks
}

// streamMessage writes a reply of the Messages API. Its low usage keeps the SDK from compacting.
func streamMessage(w io.Writer, n int, tool string) {
	block, delta, stop := `"type":"text","text":""`, fmt.Sprintf(`"type":"text_delta","text":"<<reply %d>>"`, n), "end_turn"
	if tool != "" {
		block = fmt.Sprintf(`"type":"tool_use","id":"call_%d","name":"mcp__shop__%s","input":{}`, n, tool)
		delta = fmt.Sprintf(`"type":"input_json_delta","partial_json":"{\"n\":%d}"`, n)
		stop = "tool_use"
	}
	const usage = `"usage":{"input_tokens":1,"output_tokens":1}`
	for _, event := range [][2]string{
		{"message_start", fmt.Sprintf(`,"message":{"id":"msg_%d","type":"message","role":"assistant","model":"mock","content":[],%s}`, n, usage)},
		{"content_block_start", `,"index":0,"content_block":{` + block + `}`},
		{"content_block_delta", `,"index":0,"delta":{` + delta + `}`},
		{"content_block_stop", `,"index":0`},
		{"message_delta", `,"delta":{"stop_reason":"` + stop + `"},` + usage},
		{"message_stop", ""},
	} {
		fmt.Fprintf(w, "event: %s\ndata: {\"type\":%[1]q%s}\n\n", event[0], event[1])
	}
}

// serveTokenCount tells the SDK the size of a large result.
func serveTokenCount(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the SDK gets no response to a part of a body
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"input_tokens":%d}`, len(bytes.Fields(body)))
}
