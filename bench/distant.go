package main

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"time"

	"github.com/fastpaca/context-store/bench/delay"
	"github.com/fastpaca/context-store/bench/peers"
	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/testcert"
)

// distantScenario runs only where -only names it, because it needs three proxies and network namespaces.
var distantScenario = scenario{
	"distant", "time until a provider 50 ms away has a full window, with and without the gateway; only with -only distant", 800, 390, distantProvider,
}

const (
	providerRoundTrip = 50 * time.Millisecond
	// distantChats is enough that a busy caller's next turn in a chat follows the end of its reply.
	distantChats = 16
	// firstDistantPort begins the ports of the servers. Nothing else runs on their hosts.
	firstDistantPort = 4000
)

// tcpSetting is how the callers' host sends.
type tcpSetting struct {
	algorithm      string
	restartsIfIdle bool // tcp_slow_start_after_idle
	lacksBBR       bool // so a node cannot choose it
}

// tcpSettings begin with Linux's defaults.
var tcpSettings = []tcpSetting{
	{algorithm: "cubic", restartsIfIdle: true},
	{algorithm: "cubic"},
	{algorithm: "bbr", restartsIfIdle: true},
	{algorithm: "cubic", restartsIfIdle: true, lacksBBR: true},
}

// distantLoad is how often each caller has a turn.
type distantLoad struct {
	name        string
	gap         time.Duration
	replyTokens int64
	// The first turns do not count, since they open connections and find the link's speed.
	uncounted, counted, quick int
}

var distantLoads = []distantLoad{
	{name: "quiet", gap: 3 * time.Second, replyTokens: 1, uncounted: 2, counted: 9, quick: 3},
	{name: "busy", gap: time.Second / 6, replyTokens: int64(2 * time.Second / tokenEvery), uncounted: 24, counted: 90, quick: 18},
}

// distantBench has the callers and our nodes on one host, and the provider on another.
type distantBench struct {
	*arrivalBench
	link        *delay.Link
	transport   *http.Transport
	certificate *testcert.Certificate // the provider's
	bundle      string                // its file, with the key
	port        uint16                // the last one that was used
}

// distantProvider compares our gateway with an application that has its window at hand, and calls the
// provider on kept HTTP/1.1 connections, as the providers' SDKs do.
func distantProvider(b *bench) error {
	d, err := newDistantBench(b, distantChats)
	if err != nil {
		return err
	}
	defer d.close()
	d.provider.Start()
	head := []string{"in front of the provider", "TCP", "node", "without the gateway", "gateway"}
	if b.opt.previous != "" {
		head = append(head, "previous gateway")
	}
	b.rep.Table(fmt.Sprintf("Median ms until a provider %v away has a window of %s", providerRoundTrip, d.chats()), head...)
	for _, setting := range tcpSettings {
		tcp, err := d.setTCP(setting)
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrNotExist) {
			b.note("%s has no figures, because net.ipv4.tcp_allowed_congestion_control lacks it", setting.algorithm)
			continue
		}
		if err != nil {
			return err
		}
		for _, front := range peers.Fronts {
			b.stepOf(1/float64(len(tcpSettings)*len(peers.Fronts)), "%s, %s", front.Name, tcp)
			if err := d.addRows(front, tcp); err != nil {
				return fmt.Errorf("%s, %s: %w", front.Name, tcp, err)
			}
		}
	}
	return nil
}

// newDistantBench leaves it to the caller to start the provider.
func newDistantBench(b *bench, conversations int) (*distantBench, error) {
	a, err := newArrivalBench(b, conversations)
	if err != nil {
		return nil, err
	}
	// No real model replies at once. A proxy on Go's HTTP server, such as Caddy, can abort a reply that
	// begins before it has seen the end of the request's body.
	a.provider.thinking = 100 * time.Millisecond
	link, err := delay.NewLink(providerRoundTrip)
	if err != nil {
		return nil, err
	}
	d := &distantBench{arrivalBench: a, link: link, bundle: b.path("provider.pem"), port: firstDistantPort}
	if err := d.prepareHosts(); err != nil {
		link.Close()
		return nil, err
	}
	return d, nil
}

func (d *distantBench) prepareHosts() (err error) {
	d.certificate, err = testcert.New(d.link.Far.Addr.String())
	if err != nil {
		return err
	}
	err = errors.Join(
		os.WriteFile(d.bundle, d.certificate.Bundle(), 0o600),
		// The provider's receive buffer is no limit, and no connection learns from an earlier one.
		d.link.Far.Sysctl("tcp_rmem", "4096 4000000 8000000"),
		d.link.Near.Sysctl("tcp_no_metrics_save", "1"),
	)
	if err != nil {
		return err
	}
	listener, err := d.link.Far.Listen()
	if err != nil {
		return err
	}
	d.provider.Server = &httptest.Server{Listener: listener, Config: &http.Server{Handler: d.provider}}
	// With its own dialer, a transport speaks only HTTP/1.1.
	d.transport = &http.Transport{
		DialContext: d.link.Near.DialContext, TLSClientConfig: &tls.Config{RootCAs: d.certificate.Roots}, MaxIdleConnsPerHost: distantChats,
	}
	d.http.Transport = d.transport
	return nil
}

func (d *distantBench) close() {
	d.stopAll()
	d.transport.CloseIdleConnections()
	d.http.Transport = nil
	d.provider.Close()
	d.link.Close()
}

// setTCP changes the defaults of the callers' host for new connections, and returns their name. A route
// could name any algorithm, but would override the one that a socket has chosen before it connects.
func (d *distantBench) setTCP(s tcpSetting) (name string, _ error) {
	name = s.algorithm
	err := d.link.Near.Sysctl("tcp_congestion_control", name)
	// A machine whose default is BBR does not allow CUBIC in a namespace. Reno restarts in the same way.
	if errors.Is(err, fs.ErrPermission) && name == "cubic" {
		name = "reno"
		err = d.link.Near.Sysctl("tcp_congestion_control", name)
	}
	if err != nil {
		return "", err
	}
	locked := ""
	if s.lacksBBR {
		locked = name
		name += ", no BBR"
	}
	if err := d.link.LockTCP(locked); err != nil {
		return "", err
	}
	if s.restartsIfIdle {
		return name, d.link.Near.Sysctl("tcp_slow_start_after_idle", "1")
	}
	return name + ", no slow start after idle", d.link.Near.Sysctl("tcp_slow_start_after_idle", "0")
}

// addRows measures each load, with new servers and connections.
func (d *distantBench) addRows(front peers.Front, tcp string) error {
	defer d.transport.CloseIdleConnections()
	defer d.stopAll()
	url, err := d.startFront(front)
	if err != nil {
		return err
	}
	turns, err := d.startCallers(url)
	if err != nil {
		return err
	}
	for _, load := range distantLoads {
		outcomes, err := d.measure(turns, load, d.pickInt(load.counted, load.quick))
		if err != nil {
			return err
		}
		d.addArrivalRow([]string{front.Name, tcp, load.name}, outcomes)
	}
	return nil
}

func (d *distantBench) nextAddr(host netip.Addr) netip.AddrPort {
	d.port++
	return netip.AddrPortFrom(host, d.port)
}

// startFront starts a proxy on the provider's host, and returns its URL.
func (d *distantBench) startFront(front peers.Front) (string, error) {
	addr := d.nextAddr(d.link.Far.Addr)
	s := &server{kind: front.Name, data: d.path(front.Name), log: d.path(front.Name + ".log")}
	if err := os.Mkdir(s.data, 0o755); err != nil {
		return "", err
	}
	args, err := front.Args(addr, d.bundle, d.provider.Listener.Addr().String(), s.data)
	if err != nil {
		return "", err
	}
	env := []string{"XDG_CONFIG_HOME=" + s.data, "XDG_DATA_HOME=" + s.data} // Caddy keeps files there
	err = d.link.Far.Do(func() (err error) {
		s.Child, err = proc.Start(proc.Spec{Name: s.kind, Log: s.log, Addr: addr, Args: args, Env: env})
		return err
	})
	if err != nil {
		return "", err
	}
	d.alive = append(d.alive, s)
	url := "https://" + addr.String()
	return url, d.awaitStatus(s, url+"/v1/models", http.StatusNotFound)
}

// awaitStatus waits for a server that only this bench's transport reaches.
func (d *distantBench) awaitStatus(s *server, url string, status int) error {
	for deadline := time.Now().Add(startTimeout); ; time.Sleep(providerRoundTrip) {
		response, err := d.http.Get(url)
		if err == nil {
			response.Body.Close()
			if response.StatusCode == status {
				return nil
			}
			err = errors.New(response.Status)
		}
		if !s.Alive() || time.Now().After(deadline) {
			return d.explain(s, err)
		}
	}
}

// startCallers returns the turns of the application, of our gateway, and of that of -previous.
func (d *distantBench) startCallers(url string) ([]turnFunc, error) {
	gateway, sample, err := d.startGateway(url)
	if err != nil {
		return nil, err
	}
	direct := func(int) (time.Duration, error) {
		request, mark := d.remarked(sample)
		return d.untilArrival(time.Now(), mark, url, nil, request)
	}
	turns := []turnFunc{direct, gateway}
	if d.opt.previous == "" {
		return turns, nil
	}
	err = d.withBinary(d.opt.previous, func() error {
		previous, _, err := d.startGateway(url)
		turns = append(turns, previous)
		return err
	})
	return turns, err
}

// startGateway starts and fills a node on the callers' host. It also returns a request that the node has sent.
func (d *distantBench) startGateway(url string) (turn turnFunc, sample []byte, err error) {
	var s *server
	addr := d.nextAddr(netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	err = d.link.Near.Do(func() error {
		s, err = d.launch(d.path("data"), addr, "FASTPACA_OPENAI_BASE_URL="+url+"/v1", "SSL_CERT_FILE="+d.bundle)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	if err := d.awaitStatus(s, "http://"+addr.String()+"/health/ready", http.StatusOK); err != nil {
		return nil, nil, err
	}
	for conversation := range d.conversations {
		path := contextPath(contextID(turnPrefix, conversation))
		if _, err := d.call(s, http.MethodPut, path, []byte(d.settings(conversation)), http.StatusCreated); err != nil {
			return nil, nil, err
		}
		history, _ := d.agent.history(conversation, d.tokens)
		body := fmt.Appendf(nil, `{"messages":[%s]}`, bytes.Join(history, []byte(",")))
		if _, err := d.call(s, http.MethodPost, path+"/messages", body, http.StatusCreated); err != nil {
			return nil, nil, err
		}
	}
	turn = d.viaGateway(s)
	sample, err = d.warmUp(turn)
	return turn, sample, err
}

// measure alternates between the callers turn by turn, and returns so many outcomes of each. Rounds
// would let the connections of a busy caller fall idle.
func (d *distantBench) measure(turns []turnFunc, load distantLoad, counted int) ([][]outcome, error) {
	d.model.tokens.Store(load.replyTokens)
	defer d.model.tokens.Store(1)
	all := make([]outcome, len(turns)*(load.uncounted+counted))
	for i := range all {
		all[i].due = time.Duration(i) * load.gap / time.Duration(len(turns))
	}
	// The numbers of the turns stand in for conversations here.
	runTurns(all, func(i int) (time.Duration, error) { return turns[i%len(turns)](i / len(turns) % d.conversations) }, 0, len(all))

	outcomes := make([][]outcome, len(turns))
	for i := load.uncounted * len(turns); i < len(all); i++ {
		outcomes[i%len(turns)] = append(outcomes[i%len(turns)], all[i])
	}
	return outcomes, errors.Join(firstError(all), d.ctx.Err())
}
