package client

// These tests send clients through a model of an overloaded store, in fake time. They use only the
// public API, so they also run against the client of an earlier release.

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// As on a node, a queue of modelLongQueue begins the rejections. They keep it at modelShortQueue.
	modelLongQueue  = 256
	modelShortQueue = 64
	// modelRejections take as much CPU as one request that is served.
	modelRejections = 12
	modelLatency    = 25 * time.Millisecond
	modelLoadTime   = 25 * time.Second
	// modelOnset is the beginning of the load, which the count of quick turns leaves out.
	modelOnset = 5 * time.Second
)

// modelStore serves requests one at a time.
type modelStore struct {
	capacity int // requests a second
	// rejects picks requests to reject even with CPU to spare. It may be nil.
	rejects func(chat int, r *http.Request, chance float64) bool

	mu          sync.Mutex
	random      *rand.Rand
	freeAt      time.Time
	strictUntil time.Time
	queued      int
}

func (s *modelStore) RoundTrip(r *http.Request) (*http.Response, error) {
	admitted, done := s.admit(r)
	time.Sleep(time.Until(done))
	status, body := http.StatusServiceUnavailable, `{"error":"overloaded","message":"retry"}`
	if admitted {
		status, body = http.StatusCreated, `{"seq":1,"version":1,"window":{"version":1,"messages":[]}}`
		s.mu.Lock()
		s.queued--
		s.mu.Unlock()
	}
	time.Sleep(modelLatency)
	header := http.Header{"Retry-After": {"1"}}
	return &http.Response{StatusCode: status, Header: header, Request: r, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// admit decides on a request, and returns the time at which the CPU has finished with it.
func (s *modelStore) admit(r *http.Request) (admitted bool, done time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	isFull := s.queued >= modelLongQueue || now.Before(s.strictUntil) && s.queued >= modelShortQueue
	if isFull {
		s.strictUntil = now.Add(time.Second)
	}
	chat, _ := strconv.Atoi(strings.Split(r.URL.Path, "/")[3])
	admitted = !isFull && (s.rejects == nil || !s.rejects(chat, r, s.random.Float64()))
	cost := time.Second / time.Duration(s.capacity)
	if admitted {
		s.queued++
	} else {
		cost /= modelRejections
	}
	if s.freeAt.Before(now) {
		s.freeAt = now
	}
	s.freeAt = s.freeAt.Add(cost)
	return admitted, s.freeAt
}

// modelRun is a load on a modelStore, with its counts.
type modelRun struct {
	t     *testing.T
	began time.Time
	calls sync.WaitGroup

	quick, replies, lost atomic.Int64
}

// runModel calls load with new clients, and waits for the calls that it starts.
func runModel(t *testing.T, store *modelStore, clients int, load func(*modelRun, []*Client)) *modelRun {
	run := &modelRun{}
	store.random = rand.New(rand.NewPCG(1, 2))
	synctest.Test(t, func(t *testing.T) {
		run.t, run.began = t, time.Now()
		var all []*Client
		for range clients {
			all = append(all, &Client{Addr: "http://model.invalid", HTTPClient: &http.Client{Transport: store}})
		}
		load(run, all)
		run.calls.Wait()
	})
	t.Logf("%d quick turns, %d of %d replies lost", run.quick.Load(), run.lost.Load(), run.replies.Load())
	return run
}

// offer starts rate calls a second, each for a new chat, whatever becomes of the earlier ones.
func (r *modelRun) offer(clients []*Client, rate int, call func(n int, chat *Conversation)) {
	for n := 0; time.Since(r.began) < modelLoadTime; n++ {
		r.calls.Go(func() { call(n, clients[n%len(clients)].Conversation(strconv.Itoa(n))) })
		time.Sleep(time.Second / time.Duration(rate))
	}
}

// turn reports whether a turn has succeeded.
func (r *modelRun) turn(chat *Conversation, counts bool) bool {
	began := time.Now()
	_, _, err := chat.Turn(r.t.Context(), User("Hello?"), nil, nil)
	inTime := err == nil && time.Since(began) <= 2*time.Second
	if counts && inTime && began.Sub(r.began) >= modelOnset {
		r.quick.Add(1)
	}
	return err == nil
}

// question reports whether the append of a question has succeeded.
func (r *modelRun) question(chat *Conversation) bool {
	_, err := chat.Append(r.t.Context(), User("Hello?"), nil)
	return err == nil
}

// reply stores the steps of a reply, each after a call of the model.
func (r *modelRun) reply(chat *Conversation, steps int) {
	for range steps {
		time.Sleep(500 * time.Millisecond)
		r.replies.Add(1)
		if _, err := chat.Append(r.t.Context(), Assistant("Hello."), nil); err != nil {
			r.lost.Add(1)
		}
	}
}

// quickShare returns the quick turns as a share of this rate.
func (r *modelRun) quickShare(t *testing.T, rate int) float64 {
	share := float64(r.quick.Load()) / float64(rate) / (modelLoadTime - modelOnset).Seconds()
	t.Logf("%.0f%% within 2 s", 100*share)
	return share
}

func TestModelManyClients(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes 20,000 calls to fill the limits of 32 clients")
	}
	const capacity = 400
	run := runModel(t, &modelStore{capacity: capacity}, 32, func(run *modelRun, clients []*Client) {
		run.offer(clients, 2*capacity, func(_ int, chat *Conversation) { run.turn(chat, true) })
	})
	// The clients' backoff is random. Runs reach about 80%, and 25% if no limit falls below 16.
	require.Greater(t, run.quickShare(t, capacity), 0.5)
}

func TestModelOneOverloadedLeader(t *testing.T) {
	for _, c := range []struct {
		rejected float64 // of that leader's turns
		steps    int
	}{{0.5, 1}, {0.5, 0}, {1, 1}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			store := &modelStore{capacity: 10_000, rejects: func(chat int, r *http.Request, chance float64) bool {
				return chat%3 == 0 && r.URL.Query().Has("window") && chance < c.rejected
			}}
			run := runModel(t, store, 1, func(run *modelRun, clients []*Client) {
				run.offer(clients, 150, func(n int, chat *Conversation) {
					if n%300 == 0 { // a burst, so that calls have to wait
						for range 50 {
							run.calls.Go(func() { run.turn(clients[0].Conversation("1"), false) })
						}
					}
					if run.turn(chat, n%3 != 0) {
						run.reply(chat, c.steps)
					}
				})
			})
			require.Greater(t, run.quickShare(t, 100), 0.99)
		})
	}
}

func TestModelRepliesAtTwiceTheCapacity(t *testing.T) {
	const capacity = 100
	for _, c := range []struct {
		name        string
		rate, steps int
		ask         func(*modelRun, *Conversation) bool
	}{
		{"turns", capacity, 1, func(r *modelRun, chat *Conversation) bool { return r.turn(chat, true) }},
		{"turns of agents", 2 * capacity / 7, 6, func(r *modelRun, chat *Conversation) bool { return r.turn(chat, true) }},
		{"only appends", capacity, 1, (*modelRun).question},
		{"only appends of agents", 2 * capacity / 7, 6, (*modelRun).question},
		// A worker has no questions to hold back. At this rate, its queue is shorter than a timeout.
		{"a worker", 3 * capacity / 2, 1, func(*modelRun, *Conversation) bool { return true }},
	} {
		t.Run(c.name, func(t *testing.T) {
			run := runModel(t, &modelStore{capacity: capacity}, 1, func(run *modelRun, clients []*Client) {
				run.offer(clients, c.rate, func(_ int, chat *Conversation) {
					if c.ask(run, chat) {
						run.reply(chat, c.steps)
					}
				})
			})
			require.Zero(t, run.lost.Load())
		})
	}
}

func TestModelCopiedRepliesStarveNoTurn(t *testing.T) {
	const rate = 20
	run := runModel(t, &modelStore{capacity: 100}, 1, func(run *modelRun, clients []*Client) {
		for range 1000 {
			run.calls.Go(func() {
				for time.Since(run.began) < modelLoadTime {
					_, _ = clients[0].Conversation("old").Append(run.t.Context(), Assistant("Old."), nil) // the job repeats it
				}
			})
		}
		run.offer(clients, rate, func(_ int, chat *Conversation) {
			if run.turn(chat, true) {
				run.reply(chat, 1)
			}
		})
	})
	require.Greater(t, run.quickShare(t, rate), 0.7)
	require.Zero(t, run.lost.Load())
}
