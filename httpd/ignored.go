package httpd

import (
	"bytes"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/utf"
)

// Parameters and fields that the server does not know are ignored, since clients send what later
// versions know. So that a typo does not hide there, the answer names them in a header:
//
//	X-Fastpaca-Ignored: limt, if_verson
//
// The node that has the client writes the header. It knows the query. It looks into a body again
// after the request was answered, but not for each append: appends are most of the work of a
// node, and often another node has parsed them. The answer to an append that had unknown fields
// ends with a line feed, which means nothing in JSON, and passes through nodes of all versions.
const (
	ignoredMark = '\n'
	// ignoredNames and ignoredLen bound the header: the names that it holds, and the bytes of each.
	ignoredNames = 8
	ignoredLen   = 64
)

var headerIgnored = []byte("X-Fastpaca-Ignored")

// nameParameters names the parameters that the request's handler will ignore.
func nameParameters(ctx *fasthttp.RequestCtx, w *work) {
	_, query := target(ctx)
	if len(query) == 0 || w.forwarded || w.local {
		return
	}
	known := w.operation.query
	if w.viewing() {
		known = w.operation.viewQuery
	}
	var room [ignoredNames + 1][]byte
	ignored := room[:0]
	for len(query) > 0 && len(ignored) < len(room) {
		var pair []byte
		pair, query, _ = bytes.Cut(query, []byte("&"))
		raw, _, _ := bytes.Cut(pair, []byte("="))
		name := raw
		var buf [64]byte
		if bytes.IndexByte(raw, '%') >= 0 {
			name = decodeQuery(&buf, raw)
		}
		// Clients of other APIs write lists as include[]=a&include[]=b.
		if w.path.writeError != nil {
			name = bytes.TrimSuffix(name, []byte("[]"))
		}
		filters := w.route == routeContexts || w.route == routeFeed || w.route == routeSearch
		pairs := filters && bytes.HasPrefix(name, []byte("metadata["))
		if len(raw) > 0 && !pairs && (!slices.Contains(known, string(name)) || needsView(ctx, w, name)) {
			ignored = append(ignored, raw)
		}
	}
	setIgnored(ctx, ignored)
}

// needsView says whether a parameter of .../messages is ignored for want of view=live: pages of the
// log go on with from_seq, and are never converted.
func needsView(ctx *fasthttp.RequestCtx, w *work, name []byte) bool {
	ofLiveView := string(name) == "before_seq" || string(name) == "small" || (string(name) == "steps" || string(name) == "format") && ctx.IsGet()
	if w.route != routeMessages || !ofLiveView || w.untrusted() {
		return false
	}
	view, _, _, _ := messagesQuery(ctx)
	return !view
}

// nameFields names the members of the body that the request's handler has ignored.
func nameFields(ctx *fasthttp.RequestCtx, w *work) {
	if w.local {
		return // its response has no headers
	}
	if w.generates() {
		return // the gateway passes unknown fields on
	}
	text := ctx.Request.Body()
	if w.operation.feature != nil {
		nameFeatureFields(ctx, w.operation.feature.Fields, utf.CutMark(text))
		return
	}
	if len(text) == 0 || w.forwarded || w.operation.runs == here && w.operation.fields == 0 ||
		w.route == routeMessages && !mayHaveIgnored(ctx.Response.StatusCode(), ctx.Response.Body()) {
		return
	}
	var room [ignoredNames + 1][]byte
	setIgnored(ctx, w.Parser.AppendIgnored(room[:0], w.operation.fields, utf.CutMark(text)))
}

// nameFeatureFields is nameFields for the body of a feature route.
func nameFeatureFields(ctx *fasthttp.RequestCtx, known []string, text []byte) {
	var ignored [][]byte
	m := jsonscan.Object(text, jsonscan.SkipSpace(text, 0))
	for m.Next() {
		if name := jsonscan.Text(nil, m.Key()); len(ignored) <= ignoredNames && !slices.Contains(known, string(name)) {
			ignored = append(ignored, name)
		}
	}
	if _, err := m.End(); err == nil {
		setIgnored(ctx, ignored)
	}
}

// mayHaveIgnored says whether the append with this answer is worth a look for unknown fields.
func mayHaveIgnored(status int, answer []byte) bool {
	return status != fasthttp.StatusCreated || len(answer) > 0 && answer[len(answer)-1] == ignoredMark
}

// setIgnored adds names to the header in ctx.
func setIgnored(ctx *fasthttp.RequestCtx, names [][]byte) {
	if len(names) > 0 {
		value := bytes.Clone(ctx.Response.Header.PeekBytes(headerIgnored))
		ctx.Response.Header.SetBytesKV(headerIgnored, appendIgnored(value, names))
	}
}

// appendIgnored appends names to the value of the header.
func appendIgnored(dst []byte, names [][]byte) []byte {
	for i, name := range names {
		if len(dst) > 0 {
			dst = append(dst, ", "...)
		}
		if i == ignoredNames {
			return append(dst, "..."...)
		}
		dst = appendHeaderText(dst, name[:min(len(name), ignoredLen)])
	}
	return dst
}

// appendHeaderText appends text of a client, percent-encoded where a header cannot have it or a
// comma would look like the next name.
func appendHeaderText(dst, text []byte) []byte {
	const hex = "0123456789ABCDEF"
	for _, c := range text {
		if c <= ' ' || c > '~' || c == ',' {
			dst = append(dst, '%', hex[c>>4], hex[c&15])
		} else {
			dst = append(dst, c)
		}
	}
	return dst
}

// nameIgnored is nameFields for the quick way, whose answer is in c.quick.out.
func (c *conn) nameIgnored(w *work, status int, text []byte) {
	out := c.quick.out
	if !mayHaveIgnored(status, out) {
		return
	}
	var room [ignoredNames + 1][]byte
	names := w.Parser.AppendIgnored(room[:0], appendOperation.fields, text)
	at := bytes.Index(out, []byte(quickHeadEnd))
	if len(names) == 0 || at < 0 {
		return
	}
	line := string(headerIgnored) + ": " + string(appendIgnored(nil, names)) + "\r\n"
	c.quick.out = slices.Insert(out, at, []byte(line)...)
}
