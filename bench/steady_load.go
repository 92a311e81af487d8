package main

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fastpaca/context-store/bench/peers"
)

const (
	// stepsPerTurn make one exchange of the agent, about 6 KB.
	stepsPerTurn  = 3
	capacityConns = 128
	// A user who opens a conversation has turnsPerVisit turns in it, and openVisits users do so at a time.
	turnsPerVisit, openVisits = 10, 50
)

// outcome is how one turn of an open loop went.
type outcome struct {
	due  time.Duration // since the loop began
	took time.Duration // since it was due
	err  error
}

// phase is a stretch of an open loop.
type phase struct {
	rate     int // turns a second
	duration time.Duration
}

// schedule returns the turns of an open loop, each with only the time at which it is due.
func schedule(phases ...phase) (outcomes []outcome) {
	var start time.Duration
	for _, p := range phases {
		for at := time.Duration(0); at < p.duration; at += time.Second / time.Duration(p.rate) {
			outcomes = append(outcomes, outcome{due: start + at})
		}
		start += p.duration
	}
	return outcomes
}

// runSchedule starts each turn when it is due, whether or not earlier ones have ended, and fills in
// its outcome. prepare returns a turn, and is called for one after the other.
func runSchedule(outcomes []outcome, prepare func(turn int) func() error) {
	var running sync.WaitGroup
	began := time.Now()
	for i := range outcomes {
		o, turn := &outcomes[i], prepare(i)
		time.Sleep(time.Until(began.Add(o.due)))
		running.Go(func() {
			o.err = turn()
			o.took = time.Since(began) - o.due
		})
	}
	running.Wait()
}

// connections are those of an open loop. It begins with opened, and dials more while all are busy, up to most.
type connections struct{ opened, most int }

// openLoop starts turns in random conversations at the times that the phases say. A turn that gets no
// connection waits, which counts as latency.
func (s *store) openLoop(a *agent, how reading, conns connections, phases ...phase) ([]outcome, error) {
	// The connections take turns, since a server closes one that stays unused.
	pool := make(chan peers.Session, conns.most)
	defer func() {
		for len(pool) > 0 {
			(<-pool).Close()
		}
	}()
	for i := range conns.opened {
		session, err := s.dial(i, how)
		if err != nil {
			return nil, err
		}
		pool <- session
	}
	var dialed atomic.Int64
	dialed.Store(int64(conns.opened))
	take := func() (peers.Session, error) {
		select {
		case session := <-pool:
			return session, nil
		default:
		}
		number := int(dialed.Add(1))
		if number > conns.most {
			return <-pool, nil
		}
		return s.dial(number-1, how)
	}
	outcomes := schedule(phases...)
	rng := rand.New(rand.NewPCG(1, uint64(len(outcomes))))
	runSchedule(outcomes, func(turn int) func() error {
		c := rng.IntN(len(s.steps))
		if s.visits {
			c = visitedBy(turn, len(s.steps))
		}
		messages := s.nextExchange(a, c)
		return func() error {
			session, err := take()
			if err != nil {
				return err
			}
			defer func() { pool <- session }()
			_, err = session.Turn(contextID(turnPrefix, c), messages)
			return err
		}
	})
	return outcomes, nil
}

// visitedBy returns the conversation of a turn, if each visit is to a random one.
func visitedBy(turn, conversations int) int {
	user, round := turn%openVisits, turn/openVisits
	visit := (round + user) / turnsPerVisit // the users begin their visits in different rounds
	return rand.New(rand.NewPCG(uint64(user), uint64(visit))).IntN(conversations)
}

// nextExchange returns what a conversation appends next.
func (s *store) nextExchange(a *agent, conversation int) (messages [][]byte) {
	for range stepsPerTurn {
		messages = append(messages, a.step(conversation, s.steps[conversation])...)
		s.steps[conversation]++
	}
	return messages
}

// capacity returns how many of those turns a second a closed loop gets. It has enough connections
// that the CPU is the limit, and not the wait for the disk.
func (s *store) capacity(a *agent, how reading, duration time.Duration) (int, error) {
	var turns atomic.Int64
	var clients errgroup.Group
	conns := min(capacityConns, len(s.steps))
	began := time.Now()
	for conn := range conns {
		clients.Go(func() error {
			session, err := s.dial(conn, how)
			if err != nil {
				return err
			}
			defer session.Close()
			for c := conn; time.Since(began) < duration; c += conns {
				if c >= len(s.steps) {
					c = conn
				}
				if _, err := session.Turn(contextID(turnPrefix, c), s.nextExchange(a, c)); err != nil {
					return err
				}
				turns.Add(1)
			}
			return nil
		})
	}
	err := clients.Wait()
	return int(float64(turns.Load()) / duration.Seconds()), err
}

// between returns the outcomes of the turns that were due in this time.
func between(outcomes []outcome, from, to time.Duration) []outcome {
	return slices.DeleteFunc(slices.Clone(outcomes), func(o outcome) bool { return o.due < from || o.due >= to })
}

// quantileMs returns a quantile of the latencies in milliseconds.
func quantileMs(outcomes []outcome, q float64) float64 {
	took := make([]time.Duration, len(outcomes))
	for i, o := range outcomes {
		took[i] = o.took
	}
	slices.Sort(took)
	return took[int(q*float64(len(took)-1))].Seconds() * 1000
}

// firstError returns the error of the first turn that has failed.
func firstError(outcomes []outcome) error {
	for _, o := range outcomes {
		if o.err != nil {
			return o.err
		}
	}
	return nil
}
