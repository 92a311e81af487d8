package node

import (
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/fastpaca/context-store/internal/feature/gateway"
	"github.com/fastpaca/context-store/internal/ops"
)

// gatewayItself is the caller that maintains the gateway's forks, as the audit log names it.
var gatewayItself = access.Principal{Role: access.Admin, Name: "(gateway)"}

func gatewayWarning(say ops.LogFunc) func(string, error) {
	return func(message string, err error) { say(ops.LevelWarn, "gateway_failed", message, "error", err.Error()) }
}

func newGatewayForks(cfg *settings, say ops.LogFunc) *gateway.Forks {
	return gateway.NewForks(cfg.upstreams.openAIConfig.BaseURL != nil, gatewayWarning(say))
}

func gatewayRoutes(cfg *settings, say ops.LogFunc) []feature.Route {
	return gateway.Routes(gateway.Config{
		OpenAI: cfg.upstreams.openAI, Anthropic: cfg.upstreams.anthropic, Forks: cfg.forks, Warn: gatewayWarning(say),
	})
}
