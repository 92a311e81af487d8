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
	"backoff", "turns through the Go client at twice the capacity of three nodes; only with -only backoff", 140, 85, overloadThroughClients,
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
	span := t.pickTime(40*time.Second, 16*time.Second)
	// The capacity is that of a twin cluster at the same age, for the same time. A shorter loop would
	// end before the snapshots that it makes due.
	twin, how, _, err := t.clusterWithClients(span / 8)
	if err != nil {
		return err
	}
	capacity, err := twin.capacity(a, how, span)
	if err != nil {
		return err
	}
	t.stopAll()
	s, how, session, err := t.clusterWithClients(span / 8)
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

// clusterWithClients starts three nodes, and fills their clients' caches in a closed loop.
func (t *turnBench) clusterWithClients(warmUp time.Duration) (*store, reading, *clientSession, error) {
	s, how, err := t.activeStore(func() (*server, error) { return t.startCluster(t.share()) })
	if err != nil {
		return nil, how, nil, err
	}
	if err := t.awaitBalance(s.server); err != nil {
		return nil, how, nil, err
	}
	session := newClientSession(t.ctx, s.server)
	s.dial = func(int, reading) (peers.Session, error) { return session, nil }
	_, err = s.capacity(t.agent, how, warmUp)
	return s, how, session, err
}

// awaitBalance waits until a new cluster has spread its leaders, which also takes new terms.
func (t *turnBench) awaitBalance(s *server) error {
	const calm = 3 * time.Second
	before := -1.0
	for deadline := time.Now().Add(startTimeout); time.Now().Before(deadline); time.Sleep(calm) {
		terms, err := t.sumOverNodes(s, termsMetric)
		if err != nil || terms == before {
			return err
		}
		before = terms
	}
	return fmt.Errorf("leaders still change after %v without load", startTimeout)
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
