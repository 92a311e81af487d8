package httpd

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPreconditionsWithoutEffectAreNamed(t *testing.T) {
	g := newRig(t)
	f := func(method, path, body, want string, headers ...string) {
		t.Helper()
		a := g.do(method, "/v1/contexts/"+path, body, headers...)
		require.Less(t, a.status, 300, a.body)
		require.Equal(t, want, a.header.Get("X-Fastpaca-Ignored"), "%s %s %s", method, path, headers)
	}
	const message = `{"message":{"id":"m1","role":"user","content":"hi"}}`
	f("PUT", "a", `{}`, "", "If-None-Match: *")
	f("PUT", "b", `{}`, "If-Match", `If-None-Match: "*"`, "If-Match: *")
	f("POST", "c/create", `{}`, "", "If-None-Match: *")
	f("PUT", "a", `{}`, "If-None-Match", `If-None-Match: "7"`)
	f("POST", "a/messages", message, "if-match", `if-match: "7"`)
	f("PUT", "a/messages/m1", message, "If-None-Match", "If-None-Match: *")
	f("GET", "a?limt=1", "", "limt, If-None-Match", "If-None-Match: *")
	f("DELETE", "a", "", "If-Match", `If-Match: "7"`)
	f("GET", "b", "", "", "If-Matches: 1", "X-If-Match: 1")

	for _, name := range []string{"If-Match", "If-None-Match"} {
		require.Equal(t, quickRefused, quickHeaderOf([]byte(name)), "the fast path names no header")
	}
}
