package node

import (
	"github.com/fastpaca/context-store/httpd"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/fastpaca/context-store/internal/feature/gateway"
	"github.com/fastpaca/context-store/internal/ops"
)

// gatewayItself is the caller that purges the gateway's forks, as the audit log names it.
var gatewayItself = access.Principal{Role: access.Admin, Name: "(gateway)"}

func gatewayWarning(say ops.LogFunc) func(string, error) {
	return func(message string, err error) { say(ops.LevelWarn, "gateway_failed", message, "error", err.Error()) }
}

func newGatewayForks(cfg *settings, say ops.LogFunc) *gateway.Forks {
	return &gateway.Forks{Enabled: cfg.upstreams.openAIConfig.BaseURL != nil, Warn: gatewayWarning(say)}
}

func gatewayRoutes(cfg *settings, say ops.LogFunc) []feature.Route {
	return gateway.Routes(gateway.Config{
		OpenAI: cfg.upstreams.openAI, Anthropic: cfg.upstreams.anthropic, Forks: cfg.forks, Warn: gatewayWarning(say),
	})
}

// expired is called for each context that this node has purged because of its TTL.
func (s *settings) expired(id []byte) {
	httpd.AuditExpiry(s.auditLog, id)
	s.forks.Expired(string(id))
}
