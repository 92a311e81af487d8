package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fastpaca/context-store/bench/peers"
	"github.com/fastpaca/context-store/client"
)

var backoffScenario = scenario{
	"backoff", "turns through the Go client at twice the capacity of three nodes; only with -only backoff", 90, 45, overloadThroughClients,
}

const (
	// applications is the number of clients, each with its default settings.
	applications = 6
	// The windows of these conversations fit into the clients' caches.
	backoffConversations = 512
	backoffTokens        = 16_000
)

// overloadThroughClients is the scenario overload with clients that retry. Nothing but the clients
// limits the turns in flight, and the load lasts longer than their timeout.
func overloadThroughClients(b *bench) error {
	a, err := newAgent()
	if err != nil {
		return err
	}
	t := &turnBench{bench: b, agent: a, tokens: backoffTokens, conversations: backoffConversations}
	s, how, err := t.activeStore(func() (*server, error) { return t.startCluster(t.share()) })
	if err != nil {
		return err
	}
	session := newClientSession(t.ctx, s.server)
	s.dial = func(int, reading) (peers.Session, error) { return session, nil }
	span := t.pickTime(40*time.Second, 16*time.Second)
	if _, err := s.capacity(a, how, span/8); err != nil { // fills the clients' caches
		return err
	}
	capacity, err := s.capacity(a, how, span/4)
	if err != nil {
		return err
	}
	termsBefore, err := t.sumOverNodes(s.server, termsMetric)
	if err != nil {
		return err
	}

	// Turns that succeed only after the load has ended do not count.
	var cancel context.CancelFunc
	session.ctx, cancel = context.WithCancel(t.ctx)
	defer cancel()
	time.AfterFunc(span, cancel) // a deadline would replace the clients' timeout
	possible := float64(capacity) * span.Seconds()
	outcomes, err := s.openLoop(a, how, int(2*possible), phase{2 * capacity, span})
	if err != nil {
		return err
	}
	terms, err := t.sumOverNodes(s.server, termsMetric)
	if err != nil {
		return err
	}
	var served, quick float64
	for _, o := range outcomes {
		if o.err != nil {
			continue
		}
		served++
		if o.took <= patience {
			quick++
		}
	}
	t.rep.Fact("backoff.capacity", "turns a second in a closed loop", float64(capacity), "")
	t.rep.Fact("backoff.quick", fmt.Sprintf("turns served within %v, of the capacity", patience), 100*quick/possible, "%")
	t.rep.Fact("backoff.terms", "new Raft terms, of all replicas", terms-termsBefore, "")
	t.claim("backoff.served", "turns served at twice the capacity, of the capacity", []float64{100 * served / possible}, "%", atLeast(80))
	return nil
}

// clientSession sends the turns of each conversation through one of the clients. Goroutines may share it.
type clientSession struct {
	ctx   context.Context
	chats map[string]*client.Conversation
}

func newClientSession(ctx context.Context, s *server) *clientSession {
	var nodes []string
	for _, addr := range s.addrs() {
		nodes = append(nodes, addr.String())
	}
	session := &clientSession{ctx, map[string]*client.Conversation{}}
	for i := range applications {
		first := i % len(nodes)
		application := &client.Client{Addr: strings.Join(slices.Concat(nodes[first:], nodes[:first]), ",")}
		for c := i; c < backoffConversations; c += applications {
			id := contextID(turnPrefix, c)
			session.chats[id] = application.Conversation(id)
		}
	}
	return session
}

func (s *clientSession) Turn(id string, messages [][]byte) (size int, err error) {
	_, window, err := s.chats[id].Turn(s.ctx, messages, nil, &client.WindowOptions{Format: storedFormat})
	if err != nil {
		return 0, err
	}
	for _, m := range window.Messages {
		size += len(m.JSON)
	}
	return size, nil
}

func (*clientSession) Append(string, [][]byte) error { return errors.ErrUnsupported }
func (*clientSession) Read(string) (int, error)      { return 0, errors.ErrUnsupported }
func (*clientSession) Close() error                  { return nil }
