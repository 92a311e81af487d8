package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fastpaca/context-store/client"
)

const (
	// One turn in coldEvery goes to any stored chat, and one in listEvery begins with a list of its user's chats.
	coldEvery, listEvery = 5, 10
	// firstExpiryDelay is the shortest TTL.
	firstExpiryDelay = time.Second
)

// loadResult is one phase of the load.
type loadResult struct {
	outcomes  []outcome
	cpu       time.Duration // of the nodes
	eventTook time.Duration
}

// measureLoad sends turns through the phases of the plan, while chats expire.
func (s *site) measureLoad(plan productionPlan, result *productionResult) error {
	planned := plan.warmUp + plan.withBackup + plan.afterRestart
	if _, err := s.scheduleExpiries("doomed", firstExpiryDelay, planned); err != nil {
		return err
	}
	began := time.Now()
	rng := rand.New(rand.NewPCG(1, 2))
	if _, err := s.loadBeside(rng, phase{plan.rate, plan.warmUp}, nil); err != nil {
		return err
	}
	var err error
	result.withBackup, err = s.loadBeside(rng, phase{plan.rate, plan.withBackup}, s.backUp)
	if err != nil {
		return err
	}
	// A backup that outlasts its phase delays the last one, which needs expiries until its end, too.
	overrun := time.Since(began) - plan.warmUp - plan.withBackup
	delay := max(plan.afterRestart-overrun, 0) + firstExpiryDelay
	if _, err := s.scheduleExpiries("delayed", delay, min(overrun, plan.afterRestart)); err != nil {
		return err
	}
	lastExpiry := time.Now().Add(plan.afterRestart + firstExpiryDelay)
	result.afterRestart, err = s.loadBeside(rng, phase{plan.rate, plan.afterRestart}, s.restartNode)
	time.Sleep(time.Until(lastExpiry))
	return err
}

// event happens at the start of a phase. It returns the CPU time of a node's process that it has ended.
type event func() (ended time.Duration, _ error)

// loadBeside runs a phase beside an event, which may be nil, and waits for both.
func (s *site) loadBeside(rng *rand.Rand, p phase, e event) (r loadResult, _ error) {
	before, err := s.server.cpu()
	if err != nil {
		return r, err
	}
	r.outcomes = schedule(p)
	var ended time.Duration
	var beside errgroup.Group
	if e != nil {
		beside.Go(func() (err error) {
			began := time.Now()
			ended, err = e()
			r.eventTook = time.Since(began)
			return err
		})
	}
	runSchedule(r.outcomes, func(turn int) func() error { return s.prepareTurn(rng, turn) })
	if err := errors.Join(beside.Wait(), firstError(r.outcomes)); err != nil {
		return r, err
	}
	after, err := s.server.cpu()
	r.cpu = after + ended - before
	return r, err
}

func (s *site) prepareTurn(rng *rand.Rand, turn int) func() error {
	chat := turn % s.activeChats
	if rng.IntN(coldEvery) == 0 {
		chat = rng.IntN(s.conversations)
	}
	lists := rng.IntN(listEvery) == 0
	messages := rawMessages(s.nextExchange(s.agent, chat))
	return func() error {
		c := s.clientOf(chat)
		if lists {
			if _, err := c.ConversationsPage(s.ctx, &client.ListOptions{Metadata: map[string]string{"user": userOf(chat)}}); err != nil {
				return err
			}
		}
		_, _, err := c.Conversation(contextID(turnPrefix, chat)).Turn(s.ctx, messages, nil, &client.WindowOptions{Format: storedFormat})
		s.acked.Add(int64(len(messages))) // an error ends the run
		return err
	}
}

// backUp takes a first backup of the whole store.
func (s *site) backUp() (time.Duration, error) {
	dir := s.path("backup")
	defer os.RemoveAll(dir)
	cmd := exec.CommandContext(s.ctx, s.bin, "backup", dir, "--addr", "https://"+s.server.Addr.String())
	cmd.Env = append(os.Environ(), "FASTPACA_API_KEY="+s.key, "SSL_CERT_FILE="+s.caFile)
	if out, err := cmd.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("backup: %w: %s", err, out)
	}
	return 0, nil
}

// restartNode restarts the last node gracefully, as an upgrade does.
func (s *site) restartNode() (time.Duration, error) {
	node := s.server.rest[len(s.server.rest)-1]
	ended, err := node.cpu()
	if err != nil {
		return 0, err
	}
	return ended, s.restart(node)
}
