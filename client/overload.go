package client

import (
	"errors"
	"regexp"
	"strings"
)

// limitedRoute matches the paths of drafts, purges, forks and revocations. Each has a limit of its own.
var limitedRoute = regexp.MustCompile(
	`^/v1/(contexts/[^/?]+/(drafts/[^/?]+|fork|purge/if|([^?]+/)?purge)|purges|tokens/revoke)(\?|$)`)

// isStoreOverloaded reports whether err means that the client should send fewer requests. The server
// also returns "overloaded" at the limit of one feature, which must delay only that call. All clients
// share the cases in testdata/overload.json.
func isStoreOverloaded(err error, path string) bool {
	var rejection *Error
	if !errors.As(err, &rejection) || rejection.Code != codeOverloaded {
		return false
	}
	if limitedRoute.MatchString(path) {
		return strings.Contains(rejection.Message, "than its CPU can serve")
	}
	// The edits of one conversation share their routes with other writes.
	return !strings.Contains(rejection.Message, "edits of this context")
}
