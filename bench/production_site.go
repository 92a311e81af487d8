package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/client"
)

const (
	// siteConns bounds the requests in flight to each node, and fillers those that create chats.
	siteConns, fillers = 64, 48
	// siteWait bounds each wait for the background work of the nodes, and sitePoll is its period.
	siteWait, sitePoll = 5 * time.Minute, time.Second
	// longTTL gives each chat an expiry that the nodes have to track.
	longTTL = 365 * 24 * time.Hour
)

// sharingSettings are for an archive that shares the nodes' machine, as docs/archive.md advises.
var sharingSettings = []string{
	"backend_flush_after = '256kB'", // else the kernel flushes hundreds of megabytes at once
	"default_toast_compression = lz4",
}

// site is three nodes with TLS and an API key, their archive in Postgres, and their clients.
type site struct {
	*turnBench
	*store
	activeChats int // the first ones; the others are short, and nearly always on disk only
	key, caFile string
	postgres    *testserver.Postgres
	clients     []*client.Client // each prefers another node
	acked       atomic.Int64     // messages in the chats that do not expire
	stop        func()
}

// startSite starts an empty site, which the caller stops.
func (b *bench) startSite(a *agent, chats, activeChats int, settings []string) (_ *site, err error) {
	s := &site{
		turnBench: &turnBench{bench: b, agent: a, tokens: productionTokens, conversations: chats},
		store:     &store{steps: make([]int, chats)}, activeChats: activeChats, key: rand.Text(),
	}
	s.postgres, err = testserver.StartPostgres()
	if err != nil {
		return nil, err
	}
	s.stop = sync.OnceFunc(func() {
		if s.server != nil {
			b.stop(s.server)
		}
		s.postgres.Stop()
	})
	if err := s.start(settings); err != nil {
		s.stop()
		return nil, err
	}
	return s, nil
}

func (s *site) start(settings []string) error {
	if err := s.tunePostgres(); err != nil {
		return err
	}
	certificate, err := writeCertificate(s.path("node"))
	if err != nil {
		return err
	}
	s.caFile = certificate.file
	s.server, err = s.startCluster(s.share(), slices.Concat(settings, []string{
		"FASTPACA_API_KEY=" + s.key, "FASTPACA_ARCHIVER_ENABLED=true", "DATABASE_URL=" + s.postgres.URL("postgres"),
		"FASTPACA_CLUSTER_TLS_CERT=" + certificate.file, "FASTPACA_CLUSTER_TLS_KEY=" + certificate.keyFile, "FASTPACA_CLUSTER_TLS_CA=" + certificate.file,
	})...)
	if err != nil {
		return err
	}
	var urls []string
	for _, addr := range s.server.addrs() {
		urls = append(urls, "https://"+addr.String())
	}
	transport := &http.Transport{TLSClientConfig: certificate.trust, MaxConnsPerHost: siteConns, MaxIdleConnsPerHost: siteConns}
	for i := range urls {
		addr := strings.Join(slices.Concat(urls[i:], urls[:i]), ",")
		s.clients = append(s.clients, &client.Client{Addr: addr, Key: s.key, HTTPClient: &http.Client{Transport: transport}})
	}
	return nil
}

func (s *site) tunePostgres() error {
	return s.inPostgres(func(conn *pgx.Conn) error {
		for _, setting := range sharingSettings {
			if _, err := conn.Exec(s.ctx, "ALTER SYSTEM SET "+setting); err != nil {
				return err
			}
		}
		_, err := conn.Exec(s.ctx, "SELECT pg_reload_conf()")
		return err
	})
}

func (s *site) inPostgres(f func(*pgx.Conn) error) error {
	conn, err := pgx.Connect(s.ctx, s.postgres.URL("postgres"))
	if err != nil {
		return err
	}
	defer conn.Close(s.ctx)
	return f(conn)
}

// archived returns how many messages the archive has of the chats with a prefix.
func (s *site) archived(prefix string) (messages int64, err error) {
	err = s.inPostgres(func(conn *pgx.Conn) error {
		return conn.QueryRow(s.ctx, "SELECT count(*) FROM messages WHERE starts_with(context_id, $1)", prefix).Scan(&messages)
	})
	return messages, err
}

func (s *site) clientOf(chat int) *client.Client { return s.clients[chat%len(s.clients)] }

// fill creates the chats, and waits until they are archived and on disk only.
func (s *site) fill() error {
	err := s.forEach(s.conversations, func(ctx context.Context, chat int) error {
		messages, steps := s.shortChat(chat)
		if chat < s.activeChats {
			messages, steps = s.agent.history(chat, s.tokens)
		}
		s.steps[chat] = steps
		s.acked.Add(int64(len(messages)))
		return s.create(ctx, turnPrefix, chat, messages, longTTL)
	})
	if err != nil {
		return err
	}
	if err := s.awaitArchive(); err != nil {
		return err
	}
	if err := s.awaitIdle(s.server); err != nil {
		return err
	}
	return s.awaitSnapshots(s.server)
}

// shortChat returns a question, its reply and the next question, and the step that follows them.
func (s *site) shortChat(chat int) (messages [][]byte, steps int) {
	return slices.Concat(s.agent.step(chat, 0), s.agent.step(chat, stepsPerTurn)), stepsPerTurn + 1
}

// forEach calls f for the numbers below count, several at a time, until one call fails.
func (s *site) forEach(count int, f func(ctx context.Context, i int) error) error {
	group, ctx := errgroup.WithContext(s.ctx)
	group.SetLimit(fillers)
	for i := 0; i < count && ctx.Err() == nil; i++ {
		group.Go(func() error { return f(ctx, i) })
	}
	return group.Wait()
}

func (s *site) create(ctx context.Context, prefix string, chat int, messages [][]byte, ttl time.Duration) error {
	settings := &client.Settings{
		TokenBudget: int64(s.tokens), Policy: client.Policy{Strategy: "budget"},
		TTLSeconds: new(int64(ttl.Seconds())), Metadata: map[string]string{"user": userOf(chat)},
	}
	_, err := s.clientOf(chat).Conversation(contextID(prefix, chat)).Append(ctx, rawMessages(messages), &client.WriteOptions{Create: settings})
	return err
}

func rawMessages(messages [][]byte) []json.RawMessage {
	raw := make([]json.RawMessage, len(messages))
	for i, m := range messages {
		raw[i] = m
	}
	return raw
}

// await polls until a count has the wanted value.
func (s *site) await(what string, want int64, count func() (int64, error)) error {
	deadline := time.Now().Add(siteWait)
	for {
		got, err := count()
		if err != nil || got == want {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%d %s after %v, want %d", got, what, siteWait, want)
		}
		time.Sleep(sitePoll)
	}
}

// awaitArchive waits until Postgres has each acknowledged message.
func (s *site) awaitArchive() error {
	return s.await("archived messages", s.acked.Load(), func() (int64, error) { return s.archived(turnPrefix) })
}

// checkStored fails unless the store and the archive have each acknowledged message exactly once,
// and the store has no other chat.
func (s *site) checkStored() error {
	chats, messages := 0, int64(0)
	for info, err := range s.clients[0].Conversations(s.ctx, &client.ListOptions{PageSize: 1000}) {
		if err != nil {
			return err
		}
		chats++
		messages += info.LastSeq
	}
	if chats != s.conversations || messages != s.acked.Load() {
		return fmt.Errorf("%d chats hold %d messages, want %d with %d", chats, messages, s.conversations, s.acked.Load())
	}
	return s.awaitArchive()
}
