package main

import (
	"fmt"
	"net/http"
	"net/netip"
	"os"

	"github.com/fastpaca/context-store/bench/load"
	"github.com/fastpaca/context-store/bench/peers"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

const (
	kindNATS    = "nats"
	natsProgram = "bin/nats-server" // built from the module bench/peers/nats
)

// startNATS starts three nodes of NATS for appends.
func (b *bench) startNATS() (*rival, error) {
	if _, err := os.Stat(natsProgram); err != nil {
		return nil, fmt.Errorf("NATS: %w; `make bench-peers` builds it", err)
	}
	var addrs, routes [clusterNodes]netip.AddrPort
	for i := range addrs {
		var err error
		if addrs[i], err = proc.FreeAddr(); err != nil {
			return nil, err
		}
		if routes[i], err = proc.FreeAddr(); err != nil {
			return nil, err
		}
	}
	var all []*server
	for i, addr := range addrs {
		s, err := b.launchNATS(i, addr, routes[:])
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	first := all[0]
	first.rest = all[1:]
	if err := peers.NATSCreate(first.Addr, clusterNodes, first.Alive); err != nil {
		return nil, b.explain(first, err)
	}
	return &rival{
		server: first, name: nameNATS, plan: natsAppends,
		stored: func() (uint64, error) { return peers.NATSStored(first.Addr) },
	}, nil
}

// launchNATS starts the process of node i. It has as many processors as a node of ours.
func (b *bench) launchNATS(i int, addr netip.AddrPort, routes []netip.AddrPort) (*server, error) {
	s := &server{kind: kindNATS, data: b.path("nats"), log: b.path("nats.log")}
	config := b.path("nats.conf")
	if err := os.WriteFile(config, []byte(peers.NATSConfig(i, addr, routes, s.data)), 0o644); err != nil {
		return nil, err
	}
	var err error
	s.Child, err = proc.Start(proc.Spec{
		Name: "NATS", Log: s.log, Addr: addr, Args: []string{natsProgram, "-c", config},
		Env: []string{fmt.Sprintf("GOMAXPROCS=%d", b.share())},
	})
	if err != nil {
		return nil, err
	}
	b.alive = append(b.alive, s)
	return s, nil
}

func natsAppends(conns int) load.Plan {
	var requests [][]byte
	for i, message := range appendMessages() {
		// The generator gives request i to connection i mod conns.
		requests = append(requests, peers.NATSAppend(i%conns, i%appendContexts, message))
	}
	// Status tells measure to count the answers as messages.
	return load.Plan{Conns: conns, Status: http.StatusCreated, Requests: requests, Protocol: peers.NATSAppends()}
}
