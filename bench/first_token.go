package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/fastpaca/context-store/bench/peers"
	"github.com/fastpaca/context-store/bench/report"
)

// firstTokenScenario runs only where -only names it, because it needs nginx.
var firstTokenScenario = scenario{
	"first", "time added before the first token under sustained load, beside nginx and Portkey; only with -only first", 900, 100, firstTokens,
}

const (
	firstTokenChats = 500
	// shortReply is in tokens. Longer replies would measure the relay, as the scenario whole does.
	shortReply = 20
	// Turns a second. Portkey gets only the first, since the second would need more than its one core.
	lightRate, heavyRate = 20, 100
	// warmUpTurns come before a proxy is measured.
	warmUpTurns = 200
)

// firstTokenBench is the scenario of the first token.
type firstTokenBench struct {
	*wholeBench
	duration time.Duration // of each row
	request  []byte        // with a whole window, for proxies that store nothing
	directMs float64       // the median time to its first token without a proxy
	header   http.Header   // of each call through a proxy
}

// firstTokens measures one gateway after the other, with the same replies.
func firstTokens(b *bench) error {
	w, err := newWholeBench(b, firstTokenChats, shortReply, 0)
	if err != nil {
		return err
	}
	defer w.model.Close()
	// By default, all but two connections would be closed after each reply.
	b.http.Transport = &http.Transport{MaxIdleConnsPerHost: firstTokenChats}
	defer func() { b.http.Transport = nil }()
	f := &firstTokenBench{wholeBench: w, duration: time.Duration(b.pickInt(120, 10)) * time.Second}
	b.rep.Table(fmt.Sprintf("Time added before the first token: a budget of %d, %v for each row", w.tokens, f.duration),
		"through", "turns a second", "p50, ms", "p99, ms", "server CPU, ms")
	provider := "FASTPACA_OPENAI_BASE_URL=" + w.model.URL + "/v1"
	if err := f.measureStore("Fastpaca", func() (*server, error) { return b.startOurs("", provider) }); err != nil {
		return err
	}
	if err := f.measureStore("Fastpaca, 3 nodes", func() (*server, error) { return b.startCluster(b.share(), provider) }); err != nil {
		return err
	}
	if err := f.measureProxy(nginx, lightRate, heavyRate); err != nil {
		return err
	}
	if b.opt.portkey == "" {
		b.note("Portkey has no figures, because -portkey does not name its program; bench/peers/portkey.go says how to install it")
		return nil
	}
	f.header = peers.PortkeyHeader(w.model.URL)
	return f.measureProxy(portkey(b.opt.portkey), lightRate)
}

// measureStore adds the rows of our gateway, whose clients send no history.
func (f *firstTokenBench) measureStore(name string, start func() (*server, error)) error {
	s, err := f.filled(start)
	if err != nil {
		return err
	}
	defer f.stopAll()
	if f.request == nil {
		if err := f.measureDirect(s.server); err != nil {
			return err
		}
	}
	turn := f.throughGateway(s.server)
	if _, err := f.warmUp(turn, f.conversations); err != nil {
		return err
	}
	if err := f.addRows(name, s.server, turn, lightRate, heavyRate); err != nil {
		return err
	}
	return f.checkReplies(s.server, []int{0})
}

// measureDirect makes a window of s the request for the other proxies, and sends it to the model itself.
func (f *firstTokenBench) measureDirect(s *server) error {
	body, err := f.call(s, http.MethodGet, contextPath(contextID(turnPrefix, 0))+"/context?format="+storedFormat, nil, http.StatusOK)
	if err != nil {
		return err
	}
	var window struct{ Messages json.RawMessage }
	if err := json.Unmarshal(body, &window); err != nil {
		return err
	}
	f.request = fmt.Appendf(nil, `{"model":"m","stream":true,"messages":%s}`, window.Messages)
	outcomes, err := f.warmUp(f.sendWindow(f.model.URL), warmUpTurns)
	if err != nil {
		return err
	}
	f.directMs = quantileMs(outcomes, 0.5)
	f.rep.Fact("first.direct", fmt.Sprintf("first token of the mock itself for %d kB, p50", len(f.request)/1000), f.directMs, "ms")
	return nil
}

func (f *firstTokenBench) measureProxy(program proxyProgram, rates ...int) error {
	s, err := f.startProxy(program, f.model.URL)
	if err != nil {
		return err
	}
	defer f.stopAll()
	turn := f.sendWindow("http://" + s.Addr.String())
	if _, err := f.warmUp(turn, warmUpTurns); err != nil {
		return f.explain(s, err)
	}
	return f.addRows(program.name, s, turn, rates...)
}

// sendWindow is a turn of an application that has its window at hand, and stores nothing.
func (f *firstTokenBench) sendWindow(base string) turnFunc {
	return func(int) (time.Duration, error) {
		began := time.Now()
		first, err := f.streamReply(base, f.header, f.request, io.Discard)
		return first.Sub(began), err
	}
}

// warmUp has one turn after the other, each with a reply of one token.
func (f *firstTokenBench) warmUp(turn turnFunc, conversations int) ([]outcome, error) {
	f.model.tokens.Store(1)
	defer f.model.tokens.Store(int64(f.length))
	outcomes := make([]outcome, conversations)
	for i := range outcomes {
		outcomes[i].took, outcomes[i].err = turn(i)
	}
	return outcomes, firstError(outcomes)
}

// addRows adds a row for each rate to the table.
func (f *firstTokenBench) addRows(name string, s *server, turn turnFunc, rates ...int) error {
	const allRows = 7
	for _, rate := range rates {
		f.stepOf(1.0/allRows, "%s, %d turns a second", name, rate)
		before, err := s.cpu()
		if err != nil {
			return err
		}
		outcomes := atRate(turn, phase{rate, f.duration}, f.conversations)
		after, err := s.cpu()
		if err := errors.Join(err, firstError(outcomes)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		added := func(q float64) string { return report.Number(quantileMs(outcomes, q)-f.directMs, "") }
		cpuMs := (after - before).Seconds() * 1e3 / float64(len(outcomes))
		f.rep.Row(name, fmt.Sprint(rate), added(0.5), added(0.99), report.Number(cpuMs, ""))
	}
	return nil
}

// atRate starts turns in one conversation after the other, whether or not earlier ones have ended.
func atRate(turn turnFunc, p phase, conversations int) []outcome {
	gap := time.Second / time.Duration(p.rate)
	outcomes := make([]outcome, p.duration/gap)
	var running sync.WaitGroup
	began := time.Now()
	for i := range outcomes {
		o := &outcomes[i]
		o.due = time.Duration(i) * gap
		time.Sleep(time.Until(began.Add(o.due)))
		running.Go(func() { o.took, o.err = turn(i % conversations) })
	}
	running.Wait()
	return outcomes
}
