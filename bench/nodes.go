package main

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/fastpaca/context-store/bench/report"
)

// nodesScenario runs only where -only names it, because nine nodes need much of one machine.
var nodesScenario = scenario{
	"nodes", "CPU of a turn, a user's list and recall across chats, on 3, 6 and 9 nodes; only with -only nodes", 300, 90, nodeCosts,
}

const (
	// nodesTokens is the budget with which the chats of a user have about 1 MB together.
	nodesTokens = 10_000
	nodesUsers  = 5
	// Requests a second, which leave nine nodes on two cores some idle time.
	listRate, recallRate, turnRate = 80, 6, 100
	// leadersSettle is the time without an election after which a new cluster has spread its leaders.
	leadersSettle = 3 * time.Second
)

// nodeCosts measures what a request costs all nodes together. A turn reaches the replicas of one
// shard, while a list and recall reach every node.
func nodeCosts(b *bench) error {
	a, err := newAgent()
	if err != nil {
		return err
	}
	t := &turnBench{bench: b, agent: a, tokens: nodesTokens, conversations: nodesUsers * chatsPerUser}
	b.rep.Table(fmt.Sprintf("CPU of all nodes for a request, less their idle cost, in ms; a user has %d chats, together 1 MB", chatsPerUser),
		"nodes", "idle, each second", "a user's list", "p50", "turn with recall", "p50", "turn", "p50")
	sizes := []int{3, 6, 9}
	for _, nodes := range sizes {
		b.stepOf(1/float64(len(sizes)), "%d nodes", nodes)
		if err := t.addNodesRow(nodes, b.pickTime(20*time.Second, 4*time.Second)); err != nil {
			return fmt.Errorf("%d nodes: %w", nodes, err)
		}
		b.stopAll()
	}
	return nil
}

// addNodesRow starts a cluster, and gives it each load for the duration.
func (t *turnBench) addNodesRow(nodes int, duration time.Duration) error {
	s, how, err := t.activeStore(func() (*server, error) { return t.startSettled(nodes) })
	if err != nil {
		return err
	}
	idleCPU, idleTime, err := cpuDuring(s.server, func() error {
		time.Sleep(duration)
		return nil
	})
	if err != nil {
		return err
	}
	idleCores := idleCPU.Seconds() / idleTime.Seconds()
	row := []string{fmt.Sprint(nodes), report.Number(idleCores*1e3, "")}
	loads := []func() ([]outcome, error){
		func() ([]outcome, error) {
			return atRate(t.listChats(s.server), phase{listRate, duration}, t.conversations), nil
		},
		func() ([]outcome, error) {
			return atRate(t.recallAcrossChats(s.server), phase{recallRate, duration}, t.conversations), nil
		},
		// Turns come last, because they add to the megabyte.
		func() ([]outcome, error) {
			return s.openLoop(t.agent, how, connections{steadyConns, steadyConns}, phase{turnRate, duration})
		},
	}
	for _, load := range loads {
		var outcomes []outcome
		cpu, elapsed, err := cpuDuring(s.server, func() (err error) {
			outcomes, err = load()
			return errors.Join(err, firstError(outcomes))
		})
		if err != nil {
			return err
		}
		cpuMs := (cpu.Seconds() - idleCores*elapsed.Seconds()) * 1e3 / float64(len(outcomes))
		row = append(row, report.Number(cpuMs, ""), report.Number(quantileMs(outcomes, 0.5), ""))
	}
	t.rep.Row(row...)
	return nil
}

// startSettled starts a cluster, and waits until its leaders have stopped moving.
func (t *turnBench) startSettled(nodes int) (*server, error) {
	s, err := t.startNodes(nodes, t.shareOf(nodes))
	if err != nil {
		return nil, err
	}
	return s, t.awaitConstant(s, "fastpaca_raft_terms_total", leadersSettle)
}

// cpuDuring returns the CPU time of all nodes while run runs, and how long that was.
func cpuDuring(s *server, run func() error) (cpu, elapsed time.Duration, _ error) {
	before, err := s.cpu()
	if err != nil {
		return 0, 0, err
	}
	began := time.Now()
	if err := run(); err != nil {
		return 0, 0, err
	}
	after, err := s.cpu()
	return after - before, time.Since(began), err
}

// listChats lists the chats of a conversation's user, newest first, through each node in turn.
func (t *turnBench) listChats(s *server) turnFunc {
	nodes := s.nodes()
	return func(conversation int) (time.Duration, error) {
		path := fmt.Sprintf("/v1/contexts?metadata[user]=%s&order=-updated_at&limit=%d", userOf(conversation), chatsPerUser)
		began := time.Now()
		page, err := t.call(nodes[conversation%len(nodes)], http.MethodGet, path, nil, http.StatusOK)
		if err == nil && bytes.Count(page, []byte(`"id":"`+turnPrefix)) != chatsPerUser {
			err = fmt.Errorf("want %d chats, got %.200s", chatsPerUser, page)
		}
		return time.Since(began), err
	}
}

// recallAcrossChats appends a question, and gets a window that quotes other chats of the user.
func (t *turnBench) recallAcrossChats(s *server) turnFunc {
	nodes := s.nodes()
	return func(conversation int) (time.Duration, error) {
		began := time.Now()
		err := t.recallTurn(nodes[conversation%len(nodes)], contextID(turnPrefix, conversation), t.agent.questions[conversation])
		return time.Since(began), err
	}
}
