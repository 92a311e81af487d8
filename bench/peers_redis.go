package main

import (
	"net/http"
	"os"

	"github.com/fastpaca/context-store/bench/load"
	"github.com/fastpaca/context-store/bench/peers"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

const kindRedis = "redis"

// startRedis starts Redis for appends.
func (b *bench) startRedis() (*rival, error) {
	program, err := peers.RedisProgram(b.dir)
	if err != nil {
		return nil, err
	}
	addr, err := proc.FreeAddr()
	if err != nil {
		return nil, err
	}
	s := &server{kind: kindRedis, data: b.path("redis"), log: b.path("redis.log")}
	if err := os.Mkdir(s.data, 0o755); err != nil {
		return nil, err
	}
	s.Child, err = proc.Start(proc.Spec{Name: "Redis", Log: s.log, Addr: addr, Args: peers.RedisArgs(program, addr, s.data)})
	if err != nil {
		return nil, err
	}
	b.alive = append(b.alive, s)
	if err := peers.RedisAwait(addr, s.Alive); err != nil {
		return nil, b.explain(s, err)
	}
	var requests [][]byte
	for i, message := range appendMessages() {
		requests = append(requests, peers.RedisAppend(contextID(appendPrefix, i%appendContexts), message))
	}
	return &rival{
		server: s, name: nameRedis,
		plan: func(conns int) load.Plan {
			// Status tells measure to count the answers as messages.
			return load.Plan{Conns: conns, Status: http.StatusCreated, Requests: requests, Protocol: peers.RedisAppends()}
		},
		stored: func() (uint64, error) { return peers.RedisStored(addr, contextIDs(appendPrefix, appendContexts)) },
	}, nil
}

// appendMessages are the messages of appendRequests: number i is for conversation i mod 256.
func appendMessages() (all [][]byte) {
	w := newWriter(1)
	for range appendVariants * appendContexts {
		all = append(all, w.message(nil))
	}
	return all
}

func contextIDs(prefix string, n int) (ids []string) {
	for i := range n {
		ids = append(ids, contextID(prefix, i))
	}
	return ids
}

// fillRedis appends what lastMessages reads.
func (b *bench) fillRedis(s *server) error {
	w := newWriter(1)
	var all [][]byte
	for range lastHistory {
		for i := range appendContexts {
			all = append(all, peers.RedisAppend(contextID(lastPrefix, i), w.message(nil)))
		}
	}
	return b.send(s, &load.Plan{Conns: 64, Requests: all, Count: uint64(len(all)), Protocol: peers.RedisAppends()})
}

func redisReads(conns int) load.Plan {
	p := load.Plan{Conns: conns, Protocol: peers.RedisReads(windowMessages)}
	for i := range appendContexts {
		p.Requests = append(p.Requests, peers.RedisLast(contextID(lastPrefix, i), windowMessages))
	}
	return p
}
