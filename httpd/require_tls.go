package httpd

import (
	"github.com/valyala/fasthttp"
)

// errPlain is the response to a plain request under Config.RequireTLS.
var errPlain = errForbidden.New("this node requires TLS (FASTPACA_TLS_MODE=require); use https:// instead of http://")

// lacksTLS reports whether the connection is plain although TLS is required. It is valid once a
// byte has been read.
func (c *conn) lacksTLS() bool {
	if !c.l.s.cfg.RequireTLS {
		return false
	}
	sniffed, ok := c.Conn.(interface{ IsTLS() bool })
	return !ok || !sniffed.IsTLS()
}

// checkTLS returns an error for a request that needs TLS and came without. Health checks need none,
// because orchestrators and load balancers probe in plain HTTP.
func checkTLS(ctx *fasthttp.RequestCtx) error {
	// Local and forwarded requests have no connection of a client.
	c, ok := ctx.Conn().(*conn)
	if !ok || !c.lacksTLS() {
		return nil
	}
	path, _ := target(ctx)
	if string(path) == "/health/live" || string(path) == string(routeHealthReady) {
		return nil
	}
	return errPlain
}
