package programs

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
)

const (
	gpt    = "gpt-6.1-terra"
	claude = "claude-opus-5-6"
	local  = "local"
	// modelLimit is never reached, so each rejection is a fault.
	modelLimit = 1_000_000
)

// program is a real program, in one configuration.
type program struct {
	name       string
	edits      bool   // it can replace a question
	sideSuffix string // of the contexts that hold its side requests
	// dropsReasoning is set if it does not resend signed reasoning. The model then has that only in a window.
	dropsReasoning bool
	// splitsCalls is set if it resends parallel calls as one step each. The gateway stores that as an edit.
	splitsCalls bool
	// upstream, unless nil, starts a proxy for the provider, and changes the node's settings to use it.
	upstream func(r *run, settings map[string]string)
	// command prepares the program, and returns the command line of its driver.
	command func(r *run) []string
}

var programs = []program{
	{name: "LiteLLM proxy, Chat Completions to Claude", edits: true, dropsReasoning: true, upstream: liteLLM(claude), command: pydanticAI(chatModel)},
	{name: "LiteLLM proxy, Responses to Claude", edits: true, dropsReasoning: true, upstream: liteLLM(claude), command: pydanticAI()},
	{name: "LiteLLM proxy, Messages to Claude", edits: true, dropsReasoning: true, upstream: liteLLM(claude), command: pydanticAI(anthropicModel)},
	{name: "LiteLLM proxy, Messages to vLLM", edits: true, dropsReasoning: true, upstream: liteLLM(local), command: pydanticAI(anthropicModel)},
	{name: "LitellmModel, gateway", edits: true, splitsCalls: true, command: agentsWithGateway},
	{name: "LitellmModel, session with Claude", edits: true, splitsCalls: true, command: agentsWithClaude},
	{name: "LitellmModel, session with Gemini", edits: true, splitsCalls: true, command: agentsWithGemini},
	{name: "Open WebUI", edits: true, dropsReasoning: true, sideSuffix: "_generation", command: openWebUI},
	{name: "Pydantic AI, Responses", edits: true, command: pydanticAI()},
	{name: "Pydantic AI, Messages", edits: true, command: pydanticAI(anthropicModel)},
	{name: "ADK", edits: true, dropsReasoning: true, command: adk},
	{name: "Spring AI", dropsReasoning: true, command: springAI},
	{name: "LangChain4j", dropsReasoning: true, command: langChain4j},
}

func TestPrograms(t *testing.T) {
	if os.Getenv("FASTPACA_TEST_PROGRAMS") == "" {
		t.Skip("run by make test-programs")
	}
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			r := newRun(t, p)
			defer r.explainFailure()
			r.play()
		})
	}
}

// run is a program with its node and its provider.
type run struct {
	program
	*workspace
	server      *script.Server
	rig         *testnode.Rig
	providerURL string
	models      []interface{ Take() []*testnode.Exchange }
	driverArgs  []string
}

func newRun(t *testing.T, p program) *run {
	r := &run{program: p, workspace: newWorkspace(t), server: script.NewServer(t)}
	start := func(settings map[string]string, _ ...int) error {
		r.providerURL = settings["FASTPACA_ANTHROPIC_BASE_URL"]
		settings["FASTPACA_DEFAULT_TOKEN_BUDGET"] = fmt.Sprint(budget)
		if p.upstream != nil {
			p.upstream(r, settings)
		}
		return r.server.Start(settings)
	}
	r.rig = testnode.Attach(t, r.server.URLs, start, nil)
	for _, name := range []string{gpt, claude, local} {
		r.models = append(r.models, r.rig.AddModel(name, modelLimit, answer))
	}
	r.env = append(r.env, "FASTPACA_ADDR="+r.rig.URL)
	r.driverArgs = p.command(r)
	return r
}

// explainFailure prints the provider's last request and the stored messages if the test has failed.
func (r *run) explainFailure() {
	if !r.t.Failed() || r.rig.Count() == 0 {
		return
	}
	withoutFiller := strings.NewReplacer(testnode.Words(1), "")
	r.t.Log("the last request:", r.rig.Last().URL, withoutFiller.Replace(string(r.rig.Last().Raw)))
	for _, m := range r.rig.Logs("") {
		r.t.Log("stored:", withoutFiller.Replace(testnode.JSON(m)))
	}
}

func (r *run) startDriver() *driver { return r.drive(r.driverArgs) }

// takeExchanges returns the requests to all models since the last call.
func (r *run) takeExchanges() (exchanges []*testnode.Exchange) {
	for _, model := range r.models {
		exchanges = append(exchanges, model.Take()...)
	}
	return exchanges
}

// page returns a page of the manual.
func (r *run) page(name string) string {
	text, err := os.ReadFile("../../docs/" + name)
	require.NoError(r.t, err)
	return string(text)
}

// recipe returns the code block in a language under a heading of the recipes, for the test's node.
func (r *run) recipe(heading, language string) string {
	_, section, _ := strings.Cut(r.page("gateway-recipes.md"), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	block := regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(section)
	require.NotNil(r.t, block, "no %s under %q", language, heading)
	return strings.ReplaceAll(block[1], "http://localhost:4000", r.server.URL)
}

// replace replaces a text that must occur.
func (r *run) replace(text, old, replacement string) string {
	require.Contains(r.t, text, old)
	return strings.ReplaceAll(text, old, replacement)
}

// installed returns the path of a program in a Python environment of sdk/python/test-envs.sh.
func (r *run) installed(environment, name string) string {
	python, err := exec.Command("../../sdk/python/test-envs.sh", "path", environment).CombinedOutput()
	require.NoError(r.t, err, "%s", python)
	return filepath.Join(filepath.Dir(strings.TrimSpace(string(python))), name)
}
