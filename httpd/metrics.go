package httpd

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/httpd/stream"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/quota"
)

// Metrics is what the server counts about itself, in a set of its own: two servers in one process do not mix.
// Counting takes no lock and, past the first request of a kind, allocates nothing.
type Metrics struct {
	set     *metrics.Set
	extra   func(w io.Writer, withIDs bool) // Config.Metrics
	log     *ops.Logger
	audit   *ops.Logger
	ready   func() bool
	room    *quota.Room
	replies *replies
	build   string // name and labels of fastpaca_build_info

	routes      map[route]*routeSeries // not changed after newMetrics
	appendRoute *routeSeries           // of routeMessages

	connections atomic.Int64 // open now
	inflight    atomic.Int64 // requests being answered now
	accepted    *metrics.Counter
	bytesIn     *metrics.Counter
	bytesOut    *metrics.Counter

	appends [len(roles)][len(tokenSources)]*metrics.Counter
	tokens  *ops.Histogram
	phases  phaseTimes

	outcomes *outcomeMetrics

	streams *stream.Metrics
	forward forwardMetrics

	tallies [tallies]tally
	handed  atomic.Uint32 // tallies given to works
}

// routeSeries are the series of one route.
type routeSeries struct {
	requests [statusCount]atomic.Pointer[metrics.Counter]
	duration *ops.Histogram
}

// addRoutes adds the series of all routes at and below n.
func (m *Metrics) addRoutes(n *pathNode) {
	if m.routes[n.route] == nil {
		m.routes[n.route] = &routeSeries{duration: ops.NewHistogram(float64(time.Second), durationBounds()...)}
	}
	for _, c := range n.literals {
		m.addRoutes(c)
	}
	if n.wildcard != nil {
		m.addRoutes(n.wildcard)
	}
}

// statusCount bounds the code label: codes outside 100..599 count as 599.
const statusCount = 500

// roles bounds the role label of fastpaca_messages_append_total: a role is the client's free text, and labels
// must not be. Everything else counts as the last.
var roles = [...]string{"system", "user", "assistant", "tool", "other"}

// tokenSources is who counted the tokens of a message: the client, who sent token_count, or the server.
var tokenSources = [...]string{"client", "server"}

// durationBounds are the buckets of request durations in nanoseconds: 50 us is a read from memory, 100 to
// 300 us an append on a good disk, 10 s as long as a request may wait, unless it waits for a model.
func durationBounds() []int64 {
	us := []int64{50, 100, 200, 300, 500, 750, 1000, 1500, 2000, 3000, 5000, 10_000, 25_000, 50_000, 100_000,
		250_000, 500_000, 1_000_000, 2_500_000, 5_000_000, 10_000_000, 30_000_000, 120_000_000, 600_000_000}
	for i := range us {
		us[i] *= int64(time.Microsecond)
	}
	return us
}

// tokenBounds are the buckets of tokens per message: powers of two, the usual context windows at the end.
func tokenBounds() []int64 {
	return []int64{1, 4, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 16384, 32768, 65536, 131072, 1 << 20}
}

// metricsHelp is the HELP text of the series in the set.
var metricsHelp = map[string]string{
	"fastpaca_build_info":                "1, with the version of this build and the name of the node.",
	"fastpaca_ready":                     "1 while the node can serve most shards, as /health/ready says.",
	"fastpaca_messages_append_total":     "Messages appended, by role; source says who counted the tokens, the client or the server.",
	"fastpaca_http_requests_total":       "Requests served, by route and status code. 499: the client left first. A live view counts when it begins.",
	"fastpaca_http_connections":          "TCP connections open now, streams included.",
	"fastpaca_http_connections_total":    "TCP connections accepted.",
	"fastpaca_http_requests_in_flight":   "Requests in flight, streams not included.",
	"fastpaca_http_received_bytes_total": "Bytes read from clients.",
	"fastpaca_http_sent_bytes_total":     "Bytes written to clients.",
	"fastpaca_http_forwarded_total": "Requests sent to the node that leads their shard, by outcome; their responses count in " +
		"fastpaca_http_requests_total.",
	"fastpaca_http_followed_total":          "Reads for shards that another node leads, by whether this node's replica served them.",
	"fastpaca_http_forwarded_served_total":  "Requests forwarded by other nodes and served here; they count in fastpaca_http_requests_total there only.",
	"fastpaca_http_forwarded_refused_total": "Requests of other nodes for shards that this node does not lead.",
	"fastpaca_http_rerouted_total":          "Requests that looked for their shard's leader again, since it was not this node.",
	"fastpaca_draft_bytes":                  "Memory of responses that are being written, or just were, copies for readers here included.",
	"fastpaca_feed_connections":             "Feeds of many contexts (GET /v1/events) open now.",
	"fastpaca_feed_events_total":            "Context events delivered to feeds.",
	"fastpaca_stream_connections":           "Streams open now, by transport (model: a reply through the gateway; relay: to a client of another node, through that node), those that linger for a slow client to read its end included.",
	"fastpaca_stream_opened_total":          "Streams opened, by transport.",
	"fastpaca_stream_rejected_total":        "Streams rejected with 429: FASTPACA_STREAM_MAX_CONNECTIONS were open.",
	"fastpaca_stream_reattached_total":      "Streams that resumed from another replica, or from the state that replaced this node's.",
	"fastpaca_stream_events_total":          "Events written to streams, by type.",
	"fastpaca_stream_sent_bytes_total":      "Bytes of streams handed to the kernel, framing included.",
	"fastpaca_stream_closed_total":          "Streams ended, by reason.",
	"fastpaca_log_dropped_total":            "Log lines lost because the log sink did not keep up.",
	"fastpaca_log_write_errors_total":       "Writes that the log sink rejected.",
}

func newMetrics(s *Server) *Metrics {
	// The library writes TYPE lines only when told to, for the whole process. Telling it again does no harm.
	metrics.ExposeMetadata(true)

	set := metrics.NewSet()
	m := &Metrics{
		set: set, room: s.room, replies: &s.replies, extra: s.cfg.Metrics, log: s.cfg.Logger, audit: s.cfg.Audit,
		ready:    func() bool { ok, _ := s.node.Ready(); return ok && !s.stopping() },
		build:    `fastpaca_build_info{version=` + ops.LabelValue(s.cfg.Version) + `,node=` + ops.LabelValue(s.cfg.NodeName) + `}`,
		accepted: set.NewCounter("fastpaca_http_connections_total"),
		bytesIn:  set.NewCounter("fastpaca_http_received_bytes_total"),
		bytesOut: set.NewCounter("fastpaca_http_sent_bytes_total"),
		tokens:   ops.NewHistogram(1, tokenBounds()...),
		phases:   newPhaseTimes(),
		outcomes: newOutcomeMetrics(),
	}
	m.routes = map[route]*routeSeries{}
	m.addRoutes(s.routes)
	m.addRoutes(&pathNode{route: routeConsole})
	m.appendRoute = m.routes[routeMessages]
	for i, role := range roles {
		for j, source := range tokenSources {
			m.appends[i][j] = set.NewCounter(`fastpaca_messages_append_total{role="` + role + `",source="` + source + `"}`)
		}
	}
	gauge := func(name string, f func() float64) { set.NewGauge(name, f) }
	gauge("fastpaca_http_connections", func() float64 { return float64(m.connections.Load()) })
	gauge("fastpaca_draft_bytes", func() float64 {
		_, bytes := s.drafts.book.Open()
		return float64(bytes)
	})
	gauge("fastpaca_http_requests_in_flight", func() float64 { return float64(m.requestsInFlight()) })
	for _, h := range []*ops.Histogram{m.tokens, m.appendRoute.duration} {
		h.NeedTallies()
	}
	m.streams = stream.NewMetrics(set)
	m.forward.init(set)
	return m
}

// observe counts an answered request.
func (m *Metrics) observe(r route, status int, took time.Duration) {
	m.answered(r, status).Inc()
	m.routes[r].duration.Observe(int64(took))
}

// answered is the counter of a route's answers with a status.
func (m *Metrics) answered(r route, status int) *metrics.Counter {
	i := status - 100
	if i < 0 || i >= statusCount {
		i = statusCount - 1
	}
	c := m.routes[r].requests[i].Load()
	if c == nil {
		name := `fastpaca_http_requests_total{route="` + r.String() + `",code="` + strconv.Itoa(i+100) + `"}`
		c = m.set.GetOrCreateCounter(name)
		m.routes[r].requests[i].Store(c) // two racing requests store the same pointer
	}
	return c
}

// appended counts a message of a successful append in t, one of m.tallies. role is the client's,
// unescaped, and is not kept; counted says that the server counted the tokens.
func (m *Metrics) appended(t *tally, role []byte, tokens uint32, counted bool) {
	i, source := 0, 0
	for i < len(roles)-1 && string(role) != roles[i] {
		i++
	}
	if counted {
		source = 1
	}
	t.appends[i][source].Add(1)
	t.tokens.Observe(m.tokens, int64(tokens))
}

// write renders everything, HELP and TYPE before each family. It does not wait for w in the middle of a
// scrape: all is gathered first.
func (m *Metrics) write(w io.Writer, withIDs bool) {
	m.fold()
	var raw, out bytes.Buffer
	m.set.WritePrometheus(&raw)
	metrics.WriteProcessMetrics(&raw)
	metrics.WriteFDMetrics(&raw)
	ops.Describe(&out, raw.Bytes(), metricsHelp)

	mw := ops.MetricsWriter{W: &out}
	mw.Gauge(m.build, metricsHelp["fastpaca_build_info"], 1)
	ready := 0.0
	if m.ready() {
		ready = 1
	}
	mw.Gauge("fastpaca_ready", metricsHelp["fastpaca_ready"], ready)
	mw.Observed("fastpaca_messages_token_count", "Tokens of each appended message.", m.tokens)
	for _, r := range slices.Sorted(maps.Keys(m.routes)) {
		if h := m.routes[r].duration; h.Count() > 0 {
			mw.Observed(`fastpaca_http_request_duration_seconds{route="`+r.String()+`"}`,
				"Time from the last byte of the request headers to the response, by route. For a live view, until it starts; for a reply, until it ends.", h)
		}
	}
	m.phases.write(&mw)
	m.outcomes.write(&mw)
	room := m.room.Stats()
	mw.Gauge("fastpaca_admission_bytes", "Memory of the request bodies, windows and responses that are charged to callers.", float64(room.Used))
	mw.Gauge("fastpaca_admission_limit_bytes", "The limit of fastpaca_admission_bytes. One caller can use 7/8 of it.", float64(room.Max))
	mw.Gauge("fastpaca_admission_waiting", "Requests that wait for request memory.", float64(room.Waiting))
	mw.Counter("fastpaca_admission_rejected_total", "Attempts that got no request memory in time.", room.Rejected)
	m.replies.writeMetrics(&mw)
	if m.log != nil {
		mw.Counter("fastpaca_log_dropped_total", metricsHelp["fastpaca_log_dropped_total"], m.log.Dropped()+m.audit.Dropped())
		mw.Counter("fastpaca_log_write_errors_total", metricsHelp["fastpaca_log_write_errors_total"], m.log.WriteErrors()+m.audit.WriteErrors())
	}
	if m.extra != nil {
		m.extra(&out, withIDs)
	}
	w.Write(out.Bytes()) // an error is the scraper's
}

const metricsType = "text/plain; version=0.0.4; charset=utf-8"

// serveMetrics answers GET /metrics. After the metrics have moved, the console and `fastpaca top`
// still read them here with their key. Series name contexts, so a key with a prefix does not do.
func (s *Server) serveMetrics(ctx *fasthttp.RequestCtx, _ *work) error {
	if s.cfg.MetricsMoved && !s.isKeyOfWholeStore(ctx.Request.Header.PeekBytes(headerAuthorization)) {
		return errNoRoute.New("the metrics are at FASTPACA_METRICS_LISTEN; here they need an API key without a prefix")
	}
	ctx.SetContentType(metricsType)
	s.metrics.write(ctx.Response.BodyWriter(), s.readsWholeStore(ctx))
	return nil
}

// ServeMetrics writes the metrics for a listener of their own. Only the ids of contexts need a key.
func (s *Server) ServeMetrics(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", metricsType)
	s.metrics.write(w, s.isKeyOfWholeStore([]byte(r.Header.Get("Authorization"))))
}
