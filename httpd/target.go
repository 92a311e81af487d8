package httpd

import (
	"bytes"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/store/body"
)

// target splits the request target into the path as sent and the query, neither decoded. For the usual form,
// /path?query, it is two searches; what is unusual (absolute form, a fragment) goes through fasthttp's parser,
// which costs as much as a small request's JSON.
func target(ctx *fasthttp.RequestCtx) (path, query []byte) {
	uri := ctx.Request.Header.RequestURI()
	if len(uri) == 0 || uri[0] != '/' || len(uri) > 1 && uri[1] == '/' || bytes.IndexByte(uri, '#') >= 0 {
		return ctx.URI().PathOriginal(), ctx.URI().QueryString()
	}
	path, query, _ = bytes.Cut(uri, []byte{'?'})
	return path, query
}

// messageID returns the decoded id of a message, or the key of a turn: the last variable of the path.
func messageID(ctx *fasthttp.RequestCtx) (string, error) {
	path, _ := target(ctx)
	if r, _ := match(path); r == routePurgeMessage {
		path = bytes.TrimSuffix(path, []byte(purgePath))
	}
	id, ok := decodeSegment(path[bytes.LastIndexByte(path, '/')+1:])
	if !ok || len(id) == 0 || len(id) > body.MessageIDMax || !utf8.Valid(id) {
		return "", errInvalidMessageID.New("a message id in a path is 1 to 1024 bytes of UTF-8, percent-encoded; / is %2F")
	}
	return string(id), nil
}

// decodeSegment percent-decodes a segment of a path into memory of its own.
func decodeSegment(raw []byte) (text []byte, ok bool) {
	text, ok = make([]byte, 0, len(raw)), true
	for i := 0; i < len(raw) && ok; i++ {
		c := raw[i]
		if c == '%' {
			c, ok = unhex(raw[i+1:])
			i += 2
		}
		text = append(text, c)
	}
	return text, ok
}
