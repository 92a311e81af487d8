package upstream

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// forwardedHeaders are the caller's headers that reach the provider. It is an allowlist, so that
// cookies and the credentials of this server or of a proxy in front of it never leave. The
// organization and project headers are left out, because they choose who is billed.
var forwardedHeaders = []string{
	"Accept", "Anthropic-Beta", "Anthropic-Version", "Openai-Beta", "Traceparent", "Tracestate", "X-Client-Request-Id",
}

// returnedHeaders and returnedPrefixes select the provider's headers that reach the caller: those
// that the SDKs read to retry and to report errors.
var (
	returnedHeaders  = []string{"Content-Type", "Retry-After", "Retry-After-Ms", "X-Should-Retry", "Request-Id", "Openai-Processing-Ms"}
	returnedPrefixes = []string{"X-Ratelimit-", "Anthropic-Ratelimit-"}
)

func (c *Client) setHeaders(r *http.Request, req Request) {
	for _, name := range forwardedHeaders {
		if values := req.Header[name]; len(values) > 0 {
			r.Header[name] = values
		}
	}
	r.Header.Set("User-Agent", "fastpaca")
	r.Header.Set("Accept-Encoding", "identity") // without the header, any coding is permitted
	if req.Body != nil {
		r.Header.Set("Content-Type", cmp.Or(req.ContentType, "application/json"))
	}
	if c.protocol == Anthropic && r.Header.Get("Anthropic-Version") == "" {
		r.Header.Set("Anthropic-Version", anthropicVersion)
	}
	switch {
	case c.key == "":
	case c.protocol == Anthropic:
		r.Header.Set("X-Api-Key", c.key)
	default:
		r.Header.Set("Authorization", "Bearer "+c.key)
	}
	for name, value := range c.headers {
		if strings.HasSuffix(strings.ToLower(name), "-beta") { // a list, and the caller needs its own
			value = strings.Join(append(slices.Clone(r.Header.Values(name)), value), ",")
		}
		r.Header.Set(name, value)
	}
}

var headerName, headerValue = regexp.MustCompile(`^[\w.-]+$`), regexp.MustCompile(`^[ -~]*$`)

// ParseHeaders reads Config.Headers from a JSON object. Its error does not quote the text, which
// may hold a secret.
func ParseHeaders(text string) (headers map[string]string, err error) {
	valid := text == "" || json.Unmarshal([]byte(text), &headers) == nil
	for name, value := range headers {
		valid = valid && headerName.MatchString(name) && headerValue.MatchString(value)
	}
	if !valid {
		return nil, errors.New(`not a JSON object with header names and values in ASCII, such as {"OpenAI-Project":"proj_1"}`)
	}
	return headers, nil
}

// CopyHeader copies the headers of a provider's response that a caller should see. The provider's
// X-Request-Id becomes X-Upstream-Request-Id, because this server sets its own.
func CopyHeader(dst, src http.Header) {
	for name, values := range src {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
		if slices.Contains(returnedHeaders, name) || slices.ContainsFunc(returnedPrefixes, hasPrefix) {
			dst[name] = values
		}
	}
	if id := src.Get("X-Request-Id"); id != "" {
		dst.Set("X-Upstream-Request-Id", id)
	}
}
