package programs

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// copyDriver copies the drivers and our client, so that Python writes no bytecode into the checkout. It returns the path of one.
func (r *run) copyDriver(name string) string {
	dir := filepath.Join(r.home, "python")
	require.NoError(r.t, os.CopyFS(dir, os.DirFS("python")))
	require.NoError(r.t, os.CopyFS(dir, os.DirFS("../../sdk/python/src")))
	return filepath.Join(dir, name)
}

// python returns the command line of a driver in the directory python.
func (r *run) python(driver, recipe string) []string {
	return []string{r.installed("frameworks", "python"), r.copyDriver(driver), r.write("recipe.py", recipe)}
}

// These continue the recipe of Pydantic AI, to use another protocol.
const (
	chatModel = `
from pydantic_ai.models.openai import OpenAIChatModel
model = OpenAIChatModel(model.model_name, provider=OpenAIProvider(openai_client=client))
`
	anthropicModel = `
from anthropic import AsyncAnthropic
from pydantic_ai.models.anthropic import AnthropicModel
from pydantic_ai.providers.anthropic import AnthropicProvider
headers = {name: value for name, value in client.default_headers.items() if name.startswith("X-Fastpaca")}
client = AsyncAnthropic(base_url=os.environ["FASTPACA_ADDR"], api_key=client.api_key, default_headers=headers)
model = AnthropicModel("` + claude + `", provider=AnthropicProvider(anthropic_client=client), settings={"max_tokens": 1000})
`
)

func pydanticAI(additions ...string) func(*run) []string {
	return func(r *run) []string {
		recipe := r.recipe("Pydantic AI", "python")
		for _, addition := range additions {
			recipe += addition
		}
		if r.upstream != nil {
			recipe = regexp.MustCompile(gpt+"|"+claude).ReplaceAllString(recipe, liteLLMAlias)
		}
		return r.python("with_pydantic_ai.py", recipe)
	}
}

func adk(r *run) []string {
	return r.python("with_adk.py", r.recipe("Google's ADK", "python"))
}

const litellmModel = "from agents.extensions.models.litellm_model import LitellmModel\n"

// agentsWithGateway uses the recipe of the ADK, with the class that the manual names beside it.
func agentsWithGateway(r *run) []string {
	recipe := r.replace(r.recipe("Google's ADK", "python"), "from google.adk.models.lite_llm import LiteLlm\n", "LiteLlm = dict\n")
	recipe = litellmModel + "from agents import ModelSettings\n" + recipe + `
model_settings = ModelSettings(extra_headers=model["extra_headers"])
model = LitellmModel("anthropic/` + claude + `", os.environ["FASTPACA_ADDR"], model["api_key"])
`
	return r.python("with_agents_sdk.py", recipe)
}

// agentsWithSession has the agent call the provider itself, and keep its history in a FastpacaSession.
func (r *run) agentsWithSession(model, more string) []string {
	const recipe = litellmModel + `from agents import ModelSettings
from fastpaca import AsyncClient
from fastpaca.agents import FastpacaSession

session = FastpacaSession("chat-1", AsyncClient(%q).for_owner({"user": "u7"}))
model = LitellmModel(%q, %q, %q)
`
	return r.python("with_agents_sdk.py", fmt.Sprintf(recipe, r.rig.URL, model, r.providerURL, testnode.UpstreamKey)+more)
}

func agentsWithClaude(r *run) []string {
	caching := regexp.MustCompile("`(model_settings=ModelSettings.*?)`").FindStringSubmatch(r.page("openai-agents.md"))
	require.NotNil(r.t, caching)
	return r.agentsWithSession("anthropic/"+claude, caching[1])
}

func agentsWithGemini(r *run) []string {
	model := &gemini{}
	r.rig.Intercept(model.serve)
	r.models = append(r.models, model)
	return r.agentsWithSession("gemini/gemini-3.1-pro-preview", "")
}

// liteLLMAlias is the name of the model in LiteLLM's recipe.
const liteLLMAlias = "clerk"

// liteLLM puts LiteLLM's proxy between the node and a model. The chat then keeps the default budget,
// and must be cut to the limit that LiteLLM reports.
func liteLLM(model string) func(*run, map[string]string) {
	const key = "sk-" + testnode.UpstreamKey
	return func(r *run, settings map[string]string) {
		config := r.replace(r.recipe("LiteLLM", "yaml"), "200000", fmt.Sprint(budget*3/2))
		if model == local {
			config = r.replace(config, "anthropic/"+claude, "hosted_vllm/"+local)
		}
		r.env = append(r.env, "LITELLM_MASTER_KEY="+key,
			"ANTHROPIC_API_BASE="+r.providerURL, "ANTHROPIC_API_KEY="+testnode.UpstreamKey,
			"HOSTED_VLLM_API_BASE="+r.providerURL+"/v1", "HOSTED_VLLM_API_KEY="+testnode.UpstreamKey)
		url := r.serve("litellm", "/health/liveliness", r.installed("frameworks", "litellm"), "--config", r.write("litellm.yaml", config))
		delete(settings, "FASTPACA_DEFAULT_TOKEN_BUDGET")
		settings["FASTPACA_OPENAI_BASE_URL"] = url + "/v1"
		settings["FASTPACA_OPENAI_API_KEY"] = key
		settings["FASTPACA_ANTHROPIC_BASE_URL"] = url
		settings["FASTPACA_ANTHROPIC_API_KEY"] = key
	}
}
