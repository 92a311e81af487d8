package main

import (
	"net/netip"
	"os"
	"time"

	"github.com/fastpaca/context-store/bench/peers"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// proxyProgram is another program that relays the calls to a model.
type proxyProgram struct {
	name      string
	args      func(addr netip.AddrPort, upstream, dir string) ([]string, error)
	readyPath string
}

var nginx = proxyProgram{name: "nginx", args: peers.NginxArgs, readyPath: "/ready"}

// portkey is the LLM gateway whose program is at path.
func portkey(path string) proxyProgram {
	args := func(addr netip.AddrPort, _, _ string) ([]string, error) { return peers.PortkeyArgs(path, addr), nil }
	return proxyProgram{name: "Portkey", args: args, readyPath: "/"}
}

// startProxy starts a proxy for upstream.
func (b *bench) startProxy(program proxyProgram, upstream string) (*server, error) {
	addr, err := proc.FreeAddr()
	if err != nil {
		return nil, err
	}
	s := &server{kind: program.name, data: b.path(program.name), log: b.path(program.name + ".log")}
	if err := os.Mkdir(s.data, 0o755); err != nil {
		return nil, err
	}
	args, err := program.args(addr, upstream, s.data)
	if err != nil {
		return nil, err
	}
	s.Child, err = proc.Start(proc.Spec{Name: s.kind, Log: s.log, Addr: addr, Args: args})
	if err != nil {
		return nil, err
	}
	b.alive = append(b.alive, s)
	_, err = s.WaitReady(b.ctx, program.readyPath, time.Now(), startTimeout)
	return s, b.explain(s, err)
}
