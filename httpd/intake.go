package httpd

import (
	"cmp"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/tokenize"
)

// intakeNow prepares w.parser for messages of the context w.id: which shapes its shard takes, and
// how their tokens are counted. It waits for nothing. false: this node cannot tell yet, or not any
// more; then the plain way finds out why.
func (s *Server) intakeNow(w *work) bool {
	in, ok := s.store.Intake(w.id)
	if ok {
		s.useIntake(w, in)
	}
	return ok
}

func (s *Server) useIntake(w *work, in state.Intake) {
	w.rules = in.Rules
	e := s.counters.get(s.cfg.Counter, in.Estimator)
	w.parser.For(in.Rules, e.count)
	w.parser.ForImages(e.images)
	w.parser.ForPolicy(in.Rules, cmp.Or(in.Policy, s.defaultPolicy()))
}

// newContextIntake returns the intake of the context that a write with create=true is about to
// create: its messages are counted before the settings in its field "context" are committed.
func (s *Server) newContextIntake(ctx *fasthttp.RequestCtx, rules uint32) state.Intake {
	in := state.Intake{Rules: rules}
	// w.parser may already hold the messages of the request.
	parser := body.NewParser(s.cfg.Counter, 0)
	var put state.Put
	if parser.ParsePut(parser.Settings(utf.CutMark(ctx.Request.Body())), &put) != nil {
		return in // creating the context reports the error
	}
	in.Estimator = put.Estimator
	if put.HasPolicy {
		in.Policy = &put.Policy
	}
	return in
}

var builtInPolicy = state.DefaultPolicy()

// defaultPolicy returns the policy of a context that an append creates.
func (s *Server) defaultPolicy() *state.Policy {
	if s.cfg.Defaults == nil {
		return &builtInPolicy
	}
	return &s.cfg.Defaults.Policy
}

// partCounter returns window.Request.Count for a context, nil if its reads count nothing.
func (s *Server) partCounter(c *state.Config) func(m *message.Message, part int) int {
	if c.Policy.Strategy != state.SkipParts {
		return nil
	}
	e := s.counters.get(s.cfg.Counter, c.Estimator)
	count := e.count
	if count == nil {
		count = s.cfg.Counter.Count
	}
	media := message.MediaCost{Unknown: cmp.Or(s.cfg.MediaTokens, message.DefaultMediaTokens), Images: e.images}
	return func(m *message.Message, part int) int { return m.TokensWith(part, count, media) }
}

// intake is intakeNow with patience. If it returns false it has answered the error, or this node
// does not lead the shard (w.notLeader).
func (s *Server) intake(ctx *fasthttp.RequestCtx, w *work) bool {
	for range intakeTries {
		if in, ok := s.store.Intake(w.id); ok {
			if w.creates && in.Policy == nil {
				in = s.newContextIntake(ctx, in.Rules)
			}
			s.useIntake(w, in)
			return true
		}
		switch _, code := s.store.Context(w.id); code {
		case state.CodeOK, state.CodeNotFound:
		case state.CodeNotLeader:
			w.notLeader = true
			return false
		default:
			w.notLeader = w.forwarded && code == state.CodeShuttingDown
			writeOutcome(ctx, w.honest(readOutcome(code)))
			return false
		}
	}
	writeOutcome(ctx, w.honest(state.CodeUnavailable))
	return false
}

// intakeTries bounds how often a context may leave memory, or its shard change its leader, between
// two looks at it.
const intakeTries = 10

// follows says whether the shard of w.id follows these rules. If not, it has answered the error.
// After intake.
func (s *Server) follows(ctx *fasthttp.RequestCtx, w *work, rules uint32, feature string) bool {
	if w.rules >= rules {
		return true
	}
	writeNeedsUpgrade(ctx, feature)
	return false
}

// allFollow is follows for a request that may be forwarded to an older leader, which would ignore
// the feature: it reports whether every node knows these rules.
func (s *Server) allFollow(ctx *fasthttp.RequestCtx, rules uint32, feature string) bool {
	if s.router == nil {
		return true
	}
	inForce, _ := s.router.Rules()
	if inForce < rules {
		writeNeedsUpgrade(ctx, feature)
	}
	return inForce >= rules
}

func writeNeedsUpgrade(ctx *fasthttp.RequestCtx, feature string) {
	writeError(ctx, errUnavailable, feature+" requires a newer state machine version on all nodes of the cluster, and nothing was written; "+
		"finish the upgrade, then retry")
}

// counters has the counters of estimators that contexts name.
type counters struct {
	mu     sync.Mutex
	set    tokenize.Set
	byName atomic.Pointer[map[string]estimator]
}

// estimator counts the texts and images of a context.
type estimator struct {
	count  message.Count // nil stands for the server's
	images message.Images
}

// countersMax bounds the names that are remembered. There are more: tiktoken:gpt-5-<anything>.
const countersMax = 256

// of returns the counter of an estimator. It returns nil, which stands for the server's, if name is
// empty or only a newer version knows it.
func (c *counters) of(server *tokenize.Counter, name string) message.Count {
	return c.get(server, name).count
}

// get returns the estimator with this name, or the server's in the same cases as of.
func (c *counters) get(server *tokenize.Counter, name string) estimator {
	fallback := estimator{images: message.Images(server.Images())}
	if name == "" {
		return fallback
	}
	if known := c.byName.Load(); known != nil {
		if e, ok := (*known)[name]; ok {
			return e
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.set.Share(server)
	counter, err := c.set.Get(name)
	if err != nil {
		return fallback
	}
	next := map[string]estimator{}
	if known := c.byName.Load(); known != nil && len(*known) < countersMax {
		maps.Copy(next, *known)
	}
	next[name] = estimator{count: counter.Count, images: message.Images(counter.Images())}
	c.byName.Store(&next)
	return next[name]
}
