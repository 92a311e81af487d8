package gateway

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
)

// useMock starts aimock, and sends it the upstream's requests after they were checked.
func (g *rig) useMock(dir string) {
	mock := exec.Command("node", "mock.js")
	mock.Dir, mock.Stderr = dir, os.Stderr
	stdin, err := mock.StdinPipe()
	require.NoError(g.T, err)
	stdout, err := mock.StdoutPipe()
	require.NoError(g.T, err)
	require.NoError(g.T, mock.Start())
	g.T.Cleanup(func() {
		stdin.Close()
		_ = mock.Wait()
	})
	line, err := bufio.NewReader(stdout).ReadString('\n')
	require.NoError(g.T, err)
	address, err := url.Parse(strings.TrimSpace(line))
	require.NoError(g.T, err)
	proxy := httputil.NewSingleHostReverseProxy(address)
	proxy.ErrorLog = log.New(io.Discard, "", 0) // the mock breaks streams on purpose
	g.Intercept(func(w http.ResponseWriter, r *http.Request, _ []byte) bool {
		proxy.ServeHTTP(w, r)
		return true
	})
}

func (g *rig) run(t *testing.T, dir string, args ...string) string {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "FASTPACA_URL="+g.URL, "FASTPACA_API_KEY="+testnode.AdminKey, fmt.Sprint("TURNS=", longConversation),
		"OPENAI_AGENTS_DISABLE_TRACING=1", "PYTHONDONTWRITEBYTECODE=1")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

const longConversation = 200

// TestSDKs holds long conversations, at a budget that cuts the window many times. The first two
// calls fail, so an SDK retries them.
func TestSDKs(t *testing.T) {
	dir, python := script.Install(t), script.Python(t)
	g := newRig(t, 1, map[string]string{"FASTPACA_DEFAULT_TOKEN_BUDGET": "600", "FASTPACA_DEFAULT_POLICY": "budget"})
	g.useMock(dir)
	var want []string
	for n := 1; n <= longConversation; n++ {
		if want = append(want, fmt.Sprint("question ", n)); n%4 == 0 {
			want = append(want, fmt.Sprint("found ", n))
		}
		want = append(want, fmt.Sprint("reply to question ", n))
	}
	for _, name := range []string{"chat", "anthropic", "agents", "python"} {
		t.Run(name, func(t *testing.T) {
			g.Next(testnode.FailWith(500, "{}", "Retry-After-Ms", "1"), testnode.FailWith(429, "{}", "Retry-After-Ms", "1"))
			if name == "python" {
				g.run(t, ".", python, "conversations.py")
			} else {
				g.run(t, dir, "node", "conversations.js", name)
			}
			history := g.OK("GET", contextPath(name)+"/messages?view=live&limit=10000", nil)
			require.Equal(t, want, regexp.MustCompile(`(reply to )?question \d+|found \d+|break|one more`).FindAllString(history.Text, -1))
			others := strings.Count(history.Text, `"role":"system"`) + strings.Count(history.Text, `"type":"reasoning"`)
			require.Equal(t, len(want)+longConversation/4+others, len(history.Body()["messages"].([]any)))
			require.Greater(t, len(g.Last().List()), 10, "the model has a memory")
			require.Less(t, len(g.Last().List()), 300, "the window is cut")
		})
	}
}

// TestRunners runs Anthropic's tool runner, and OpenAI's Agents SDK with a guardrail.
func TestRunners(t *testing.T) {
	dir := script.Install(t)
	g := newRig(t, 1, nil)
	g.useMock(dir)
	var want []string
	for n := 1; n <= 6; n++ {
		want = append(want, fmt.Sprint("question ", n))
		if n == 4 {
			want = append(want, "found 4")
		}
		want = append(want, fmt.Sprint("reply to question ", n))
	}
	for _, name := range []string{"runner", "guardrail"} {
		for _, mode := range []string{"auto", "record"} {
			g.run(t, dir, "node", "runners.js", name, mode)
			history := g.OK("GET", contextPath(name+"-"+mode)+"/messages?view=live", nil)
			got := regexp.MustCompile(`(reply to )?question \d+|found \d+|verdict`).FindAllString(history.Text, -1)
			// In record, a turn that waits 3 s for the guardrail joins the conversation with the next turn.
			require.GreaterOrEqual(t, len(got), len(want), name+" "+mode)
			if name == "guardrail" && mode == "record" {
				require.Equal(t, want[:len(want)-1], got[:len(got)-1])
				continue
			}
			require.Equal(t, want, got, name+" "+mode)
		}
	}
}

// spoken leaves out the reasoning items, which have no text.
func spoken(texts []string) []string {
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" })
}

// TestRecipes runs the manual's programs for the providers' SDKs.
func TestRecipes(t *testing.T) {
	dir, python := script.Install(t), script.Python(t)
	g := newRig(t, 1, nil)
	g.useMock(dir)
	page, err := os.ReadFile("../../docs/gateway.md")
	require.NoError(t, err)
	more, err := os.ReadFile("../../docs/gateway-recipes.md")
	require.NoError(t, err)
	forSDKs, _, _ := strings.Cut(string(more), "\n## AI SDK")
	opening, _, _ := strings.Cut(string(page), "\n## ") // TestGuide runs the rest
	recipes := regexp.MustCompile("(?s)```(python|js)\n(.*?)```").FindAllStringSubmatch(opening+forSDKs, -1)
	require.Len(t, recipes, 4)
	for i, recipe := range recipes {
		require.LessOrEqual(t, strings.Count(recipe[2], "\n"), 10)
		// Latin-1, which fetch uses for headers, lacks a letter of this owner.
		program := strings.NewReplacer("http://localhost:4000", g.URL, "u7", "Marić").Replace(recipe[2])
		args := []string{python, "-c", program}
		if recipe[1] == "js" {
			args = []string{"node", filepath.Join(dir, "recipe.mjs")}
			require.NoError(t, os.WriteFile(args[1], []byte(program), 0o644))
		}
		require.Contains(t, g.run(t, dir, args...), "reply to And the B-20?")
		require.Equal(t, []string{"Is the A-19 in stock?", "reply to Is the A-19 in stock?", "And the B-20?"}, spoken(g.Last().Texts()))
		require.Len(t, spoken(g.History(fmt.Sprint("chat-", i+1))), 4)
		require.Len(t, g.Listed("metadata[user]=Mari%C4%87"), i+1)
	}
}
