package programs

import (
	"encoding/json"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// openWebUI starts its server with the connection of the recipe. The driver plays the browser.
func openWebUI(r *run) []string {
	connection := testnode.Doc{"headers": json.RawMessage(r.recipe("Open WebUI", "json")), "model_ids": []string{gpt}}
	r.env = append(r.env,
		"OPENAI_API_BASE_URL="+r.rig.URL+"/v1", "OPENAI_API_KEY="+testnode.AdminKey,
		"OPENAI_API_CONFIGS="+testnode.JSON(testnode.Doc{"0": connection}),
		// With this engine, it loads no embedding model of its own.
		"RAG_EMBEDDING_ENGINE=openai", "RAG_OPENAI_API_BASE_URL="+r.rig.URL+"/v1",
		"DATA_DIR="+r.home, "WEBUI_AUTH=false", "ENABLE_VERSION_UPDATE_CHECK=false")
	url := r.serve("open-webui", "/health", r.installed("open-webui", "open-webui"), "serve")
	return []string{r.installed("open-webui", "python"), r.copyDriver("with_open_webui.py"), url, gpt}
}
