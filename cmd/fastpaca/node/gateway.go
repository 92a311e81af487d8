package node

import (
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/family"
	"github.com/fastpaca/context-store/feature/gateway"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/store/turn"
	"github.com/fastpaca/context-store/tokenize"
)

// gatewayItself is the caller that maintains the gateway's forks, as the audit log names it.
var gatewayItself = access.Principal{Role: access.Admin, Name: "(gateway)"}

// gatewaySettings returns the rows of the settings table for the gateway.
func gatewaySettings() []setting {
	return []setting{
		{"FASTPACA_GATEWAY_HISTORY", "gateway-history", "auto", "who owns the history of a request without X-Fastpaca-History: auto, append or record",
			func(s *settings, v string) (err error) {
				s.gateway.History, err = turn.ParseDefaultMode(v)
				return err
			}},
		{"FASTPACA_GATEWAY_CONTEXT_FROM", "gateway-context-from", "",
			"headers and body fields that name the context of a request, such as header:session-id,body:prompt_cache_key",
			func(s *settings, v string) (err error) {
				s.gateway.ContextFrom, err = gateway.ParseSources(v)
				return err
			}},
		{"FASTPACA_GATEWAY_KEEPALIVE", "gateway-keepalive", "true",
			"true: send empty lines after 25 s of silence in a streamed reply, so that proxies keep it open",
			boolSetting(func(s *settings, b bool) { s.gateway.NoKeepAlive = !b })},
	}
}

func gatewayWarning(say ops.LogFunc) func(string, error) {
	return func(message string, err error) { say(ops.LevelWarn, "gateway_failed", message, "error", err.Error()) }
}

func newGatewayForks(cfg *settings, say ops.LogFunc) *family.Forks {
	enabled := cfg.upstreams.openAIConfig.BaseURL != nil || cfg.upstreams.anthropicConfig.BaseURL != nil
	return family.NewForks(enabled, gatewayWarning(say))
}

func gatewayRoutes(cfg *settings, counter *tokenize.Counter, say ops.LogFunc) []feature.Route {
	return gateway.Routes(gateway.Config{
		Settings: cfg.gateway, Metrics: cfg.gatewayMetrics, Log: say, Count: counter.Count, Memory: cfg.memory,
		OpenAI: cfg.upstreams.openAI, Anthropic: cfg.upstreams.anthropic, Forks: cfg.forks, Warn: gatewayWarning(say),
		MaxMessageBytes: cfg.maxMessageBytes(),
	})
}
