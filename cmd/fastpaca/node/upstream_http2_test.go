package node

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAnyProviderWithTLSMayUseHTTP2(t *testing.T) {
	plain, secure := &url.URL{Scheme: "http"}, &url.URL{Scheme: "https"}
	f := func(openAI, anthropic *url.URL, want bool) {
		t.Helper()
		var u upstreams
		u.openAIConfig.BaseURL = openAI
		u.anthropicConfig.BaseURL = anthropic
		assert.Equal(t, want, u.mayUseHTTP2())
	}
	f(plain, nil, false)
	f(plain, plain, false)
	f(secure, nil, true)
	f(plain, secure, true)
}
