package httpd

import (
	"bytes"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// The store's questions to other nodes travel as forwarded GETs, whose body is the request.

// newestQuery marks the question for the newest changes.
const newestQuery = "order=id&limit=1&newest=true"

var topicTargets = [...]string{
	store.TopicList:     contextsPath + "?", // and the filter
	store.TopicScan:     string(routeSearch),
	store.TopicNewest:   contextsPath + "?" + newestQuery,
	store.TopicErasures: string(routePurges) + "/part",
	store.TopicInUse:    string(routeInUse),
}

// peers implements store.Peers.
type peers struct {
	Router
	s *Server
}

// Await also counts the rerouted request.
func (p peers) Await(group uint32, deadline time.Time) bool {
	p.s.metrics.forward.rerouted.Inc()
	return p.Router.Await(group, deadline)
}

// Ask implements store.Peers.
func (p peers) Ask(group uint32, topic store.Topic, filter string, request []byte, deadline time.Time) ([]byte, state.Code) {
	s := p.s
	f := s.frames.Get().(*frames)
	defer s.releaseFrames(f)
	own := s.acquireContext() // for the codecs, which know requests and answers by it
	defer s.releaseContext(own)
	own.Request.SetRequestURI(topicTargets[topic] + filter)
	own.Request.SetBodyRaw(request)
	path, query := target(own)
	var ok bool
	if f.request, ok = appendForwarded(f.request[:0], own, path, query); !ok {
		panic("httpd: a list does not fit a forwarded frame; this is a bug, please report it")
	}
	answer, code, _ := p.Forward(group, f.request, f.answer[:0], true, deadline)
	f.answer = answer
	s.metrics.forward.count(code)
	if code != state.CodeOK {
		return nil, code
	}
	if takeAnswer(own, answer) != nil || own.Response.StatusCode() >= fasthttp.StatusInternalServerError {
		return nil, state.CodeUnavailable
	}
	return bytes.Clone(own.Response.Body()), state.CodeOK
}

// servePart responds to another node's question with what answer appends.
func servePart(ctx *fasthttp.RequestCtx, answer func(dst, request []byte) ([]byte, error)) error {
	dst, err := answer(beginBody(ctx, fasthttp.StatusOK), ctx.Request.Body())
	if err != nil {
		return err
	}
	return respond(ctx, dst)
}
