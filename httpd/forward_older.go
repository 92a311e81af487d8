package httpd

import (
	"bytes"

	"github.com/valyala/fasthttp"
)

// While a cluster is upgraded, the leader of a shard may have an older version. It answers what it
// does not know in its own way, which this node puts right.

// The functions here are the values of operation.older.

// beforeSeqIgnored recognizes a tail without the cursor that before_seq adds.
func beforeSeqIgnored(ctx *fasthttp.RequestCtx, body []byte) bool {
	p := paramsOf(ctx)
	before, _ := p.value("before_seq")
	return len(before) > 0 && bytes.HasPrefix(body, []byte(`{"messages":`)) && bytes.HasSuffix(body, []byte("]}"))
}

// noSuchMethod recognizes a node that knows the path for other methods only.
func noSuchMethod(ctx *fasthttp.RequestCtx, _ []byte) bool {
	return ctx.Response.StatusCode() == fasthttp.StatusMethodNotAllowed
}

// allIgnored recognizes a single message in response to all=true, or a node without the route.
func allIgnored(ctx *fasthttp.RequestCtx, body []byte) bool {
	return hasFlag(ctx, "all") && bytes.HasPrefix(body, []byte(`{"message":`)) || noSuchRoute(ctx, body)
}

// editUnknown recognizes a node without edits, or one that ignores create=true.
func editUnknown(ctx *fasthttp.RequestCtx, body []byte) bool {
	return noSuchRoute(ctx, body) || createIgnored(ctx, body)
}

// formatIgnored recognizes stored messages in response to a request for a provider's format.
func formatIgnored(ctx *fasthttp.RequestCtx, body []byte) bool {
	p := paramsOf(ctx)
	if value, _ := p.value("format"); len(value) == 0 {
		return false // messages as stored are what was asked for
	}
	// Messages as stored end with the time at which they were.
	const last = `"inserted_at":"2026-01-24T12:00:15.120Z"}`
	end := bytes.LastIndex(body, []byte(`],"used_tokens":`))
	return end >= len(last) && bytes.HasPrefix(body[end-len(last):], []byte(`"inserted_at":"`))
}

// lacksWindowID recognizes a window that does not end with "window_id". The windows of older nodes
// end with a list.
func lacksWindowID(ctx *fasthttp.RequestCtx) bool {
	return ctx.Response.StatusCode() == fasthttp.StatusOK && bytes.HasSuffix(ctx.Response.Body(), []byte("]}"))
}

// noSuchRoute says whether the answer is that of a node without the route. Others answer
// context_not_found.
func noSuchRoute(ctx *fasthttp.RequestCtx, body []byte) bool {
	return ctx.Response.StatusCode() == fasthttp.StatusNotFound && bytes.HasPrefix(body, []byte(`{"error":"not_found"`))
}

// createIgnored says whether an edit with create=true was refused for want of the context. A node
// that knows the parameter makes one.
func createIgnored(ctx *fasthttp.RequestCtx, body []byte) bool {
	return hasFlag(ctx, "create") && bytes.HasPrefix(body, []byte(`{"error":"context_not_found"`))
}

// appendCreateIgnored recognizes a 404 in response to an append with create=true.
func appendCreateIgnored(ctx *fasthttp.RequestCtx, _ []byte) bool {
	return hasFlag(ctx, "create") && ctx.Response.StatusCode() == fasthttp.StatusNotFound
}

// viewIgnored recognizes a page of the log in response to the parameter view or seq.
func viewIgnored(ctx *fasthttp.RequestCtx, body []byte) bool {
	view, _, seq, _ := messagesQuery(ctx)
	return (view || seq) && bytes.HasPrefix(body, []byte(`{"messages":`))
}
