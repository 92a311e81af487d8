package httpd

import (
	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// consoleAccessPath tells the console what its key or token may do, so that it offers nothing else.
// It is below /v1 to be authenticated and limited like any request, but it is not part of the API.
const consoleAccessPath = "/v1/console/access"

// consoleAccess is the response. A key has a role, and a token has the last three fields.
type consoleAccess struct {
	Role     string            `json:"role,omitempty"`
	Prefix   string            `json:"prefix,omitempty"`
	Scopes   []string          `json:"scopes,omitempty"`
	Contexts []string          `json:"contexts,omitempty"`
	Metadata map[string]string `json:"metadata,omitempty"`
}

func serveConsoleAccess(ctx *fasthttp.RequestCtx, w *work) {
	w.route = routeConsole
	caller := consoleAccess{Role: w.who.Role.String(), Prefix: w.who.Prefix}
	if g := w.who.Grant; g != nil {
		caller.Scopes = g.Scopes.Names()
		caller.Contexts = g.Contexts
		caller.Metadata = map[string]string{}
		for _, p := range g.Pairs {
			caller.Metadata[p.Name] = p.Value
		}
	}
	endBody(ctx, append(beginBody(ctx, fasthttp.StatusOK), jsonscan.Marshal(caller)...))
}
