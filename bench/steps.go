package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/fastpaca/context-store/bench/peers"
	"github.com/fastpaca/context-store/bench/report"
)

// stepsScenario runs only where -only names it, because it needs nginx.
var stepsScenario = scenario{
	"steps", "CPU of an agent's step that is appended, recalls or resends its history, beside nginx; only with -only steps", 70, 45, agentSteps,
}

const (
	stepPrefix = "agent"
	// resultMax bounds the tool results, so that a step has about 800 bytes.
	resultMax = 1200
	// stepsPerTask are between two messages of the user.
	stepsPerTask = 50
	// warmUpSteps of each agent are not measured.
	warmUpSteps = 2
	manyAgents  = 100
)

// stepRow is one way for an agent to take its steps.
type stepRow struct {
	name     string
	protocol *stepProtocol
	take     func(*steppingAgent) error
	agents   int
}

var stepRows = []stepRow{
	{"API, the changes of the window", chatProtocol, (*steppingAgent).appendForChanges, 1},
	{"API, the whole window", chatProtocol, (*steppingAgent).appendForWindow, 1},
	{"API, the whole window with recall", chatProtocol, (*steppingAgent).appendWithRecall, 1},
	{"gateway, only the new result", chatProtocol, (*steppingAgent).sendResult, 1},
	{"gateway, resent history", chatProtocol, (*steppingAgent).resend, 1},
	{"the same in Messages, to a model that lists its limit", messagesProtocol, (*steppingAgent).resend, 1},
	{"the same in Responses", responsesProtocol, (*steppingAgent).resend, 1},
	{fmt.Sprintf("gateway, resent histories of %d agents", manyAgents), chatProtocol, (*steppingAgent).resend, manyAgents},
}

// stepBench is the scenario for one length of history.
type stepBench struct {
	*bench
	texts            *agent
	model            *stepModel
	stored, measured int // steps
}

// agentSteps measures a tool call and its result in a long chat. Each cell has a new node.
func agentSteps(b *bench) error {
	texts, err := newAgent()
	if err != nil {
		return err
	}
	texts.outputs = slices.DeleteFunc(texts.outputs, func(text string) bool { return len(text) > resultMax })
	head := []string{"a step through"}
	table := [][]string{{"nginx, resent history"}}
	for _, row := range stepRows {
		table = append(table, []string{row.name})
	}
	for _, size := range []struct{ steps, budget, agents int }{{700, 200_000, manyAgents}, {4000, 1_000_000, 1}} {
		t := &stepBench{bench: b, texts: texts, model: newStepModel(size.budget), stored: size.steps, measured: b.pickInt(100, 40)}
		column, err := t.measureColumn(size.agents)
		t.model.Close()
		if err != nil {
			return err
		}
		head = append(head, fmt.Sprintf("%s steps, budget %s", report.Number(float64(size.steps), ""), report.Number(float64(size.budget), "")))
		for i, cell := range column {
			table[i] = append(table[i], cell)
		}
	}
	b.rep.Table("An agent's step of 800 bytes: mean server CPU and, in parentheses, median latency, in ms", head...)
	for _, row := range table {
		b.rep.Row(row...)
	}
	return nil
}

// measureColumn returns the cell of nginx, and those of stepRows. Rows with more than maxAgents stay empty.
func (t *stepBench) measureColumn(maxAgents int) (column []string, err error) {
	column = make([]string, 1+len(stepRows))
	for i, row := range stepRows {
		if row.agents > maxAgents {
			continue
		}
		t.stepOf(0.5/float64(len(stepRows)), "%d steps: %s", t.stored, row.name)
		column[1+i], err = t.measureRow(row)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", row.name, err)
		}
	}
	column[0], err = t.measureNginx()
	return column, err
}

func (t *stepBench) measureNginx() (string, error) {
	defer t.stopAll()
	s, err := t.startProxy(nginx, t.model.URL)
	if err != nil {
		return "", err
	}
	a := t.newSteppingAgent(s, chatProtocol, 0)
	// It takes more of its short requests to fill the ticks in which CPU time is counted.
	return costOf(s.cpu, 5*t.measured, func(int) error { return a.callModel(a.history, "record") })
}

func (t *stepBench) measureRow(row stepRow) (string, error) {
	defer t.stopAll()
	s, err := t.startOurs("", "FASTPACA_OPENAI_BASE_URL="+t.model.URL+"/v1", "FASTPACA_ANTHROPIC_BASE_URL="+t.model.URL)
	if err != nil {
		return "", err
	}
	if err := t.putContexts(s, stepPrefix, row.agents, fmt.Sprintf(`{"token_budget":%d,"policy":"budget"}`, t.model.limit)); err != nil {
		return "", err
	}
	changes, err := peers.DialFastpaca(s.Addr, otherFormat, new(peers.WindowIDs))
	if err != nil {
		return "", err
	}
	defer changes.Close()
	agents := make([]*steppingAgent, row.agents)
	for i := range agents {
		agents[i] = t.newSteppingAgent(s, row.protocol, i)
		agents[i].changes = changes
		if err := agents[i].storeHistory(); err != nil {
			return "", err
		}
	}
	step := func(i int) error {
		a := agents[i%len(agents)]
		a.addStep()
		return row.take(a)
	}
	if _, err := costOf(s.cpu, warmUpSteps*len(agents), step); err != nil {
		return "", err
	}
	if err := (&turnBench{bench: t.bench}).awaitSnapshots(s); err != nil {
		return "", err
	}
	cell, err := costOf(s.cpu, max(t.measured, len(agents)), step)
	if err != nil {
		return "", err
	}
	messages := 0
	for _, a := range agents {
		messages += a.storedMessages
	}
	return cell, t.checkSeqs(s, stepPrefix, len(agents), uint64(messages))
}

// costOf sends one request after the other. It returns a cell with their mean CPU time and their
// median latency, in milliseconds.
func costOf(cpu func() (time.Duration, error), count int, request func(i int) error) (string, error) {
	before, err := cpu()
	if err != nil {
		return "", err
	}
	outcomes := make([]outcome, count)
	for i := range outcomes {
		began := time.Now()
		if err := request(i); err != nil {
			return "", err
		}
		outcomes[i].took = time.Since(began)
	}
	after, err := cpu()
	return fmt.Sprintf("%.1f (%.1f)", (after-before).Seconds()*1e3/float64(count), quantileMs(outcomes, 0.5)), err
}
