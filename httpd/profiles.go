package httpd

import (
	"context"
	"net/http"
	"net/http/pprof"
	"regexp"
	"time"

	"github.com/valyala/fasthttp"
)

// Go's profiles, at the paths that go tool pprof knows. The package pprof also registers them with
// http.DefaultServeMux, so no listener may serve that.

const profilesPath = "/debug/pprof/"

// maxProfileSeconds bounds a profile or trace, which is held in memory until it is complete.
const maxProfileSeconds = 60

// unservedProfiles matches the lines of the standard index that name a path which is not served.
var unservedProfiles = regexp.MustCompile(`.*>(cmdline|symbol)[<:].*\n`)

// profileOperations leaves out cmdline, since the command line may hold secrets.
func profileOperations() (rows []operation) {
	for _, name := range []string{"", "allocs", "block", "goroutine", "goroutineleak", "heap", "mutex", "profile", "threadcreate", "trace"} {
		rows = append(rows, operation{method: "GET", route: route(profilesPath + name), serve: (*Server).serveProfile,
			query: []string{"seconds", "debug", "gc"}})
	}
	return rows
}

func (s *Server) serveProfile(ctx *fasthttp.RequestCtx, w *work) error {
	p := paramsOf(ctx)
	p.int("seconds", 1, maxProfileSeconds, 0)
	if p.err != nil {
		return p.err
	}
	var handler http.HandlerFunc
	switch w.route {
	case profilesPath + "profile":
		handler = pprof.Profile
	case profilesPath + "trace":
		handler = pprof.Trace
	case profilesPath + "block":
		handler = blockSampling.during(pprof.Index)
	case profilesPath + "mutex":
		handler = mutexSampling.during(pprof.Index)
	default:
		handler = pprof.Index // it serves the other profiles by their path
	}
	life, cancel := context.WithCancel(s.life)
	defer cancel()
	out, r := newFeatureWriter(life), featureRequest(ctx, nil).WithContext(life)
	go func() {
		defer close(out.done)
		handler(out, r)
	}()
	for {
		select {
		case <-out.done:
			if w.route == profilesPath {
				out.body = unservedProfiles.ReplaceAll(out.body, nil)
			}
			out.copyTo(ctx)
			return nil
		case <-time.After(disconnectEvery):
			// Only one CPU profile runs at a time, so an abandoned one would block the next.
			if s.stopping() || disconnected(ctx.Conn()) {
				cancel()
			}
		}
	}
}
