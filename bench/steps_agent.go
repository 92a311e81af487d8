package main

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"

	"github.com/fastpaca/context-store/bench/peers"
)

// steppingAgent is the client of one chat.
type steppingAgent struct {
	*stepBench
	server         *server
	changes        peers.Session
	protocol       *stepProtocol
	id             string
	nextCall       int
	history        [][]byte // it ends with a result
	storedMessages int      // one more than history has, if the gateway has stored the next call
}

func (t *stepBench) newSteppingAgent(s *server, protocol *stepProtocol, number int) *steppingAgent {
	// No two agents have a call in common.
	a := &steppingAgent{stepBench: t, server: s, protocol: protocol, id: contextID(stepPrefix, number), nextCall: number * 100_000}
	say := func(role string, texts []string) {
		a.history = append(a.history, fmt.Appendf(nil, `{"role":%q,"content":%s}`, role, texts[a.nextCall%len(texts)]))
	}
	for step := range t.stored {
		if step%stepsPerTask == 0 {
			if step > 0 {
				say("assistant", t.texts.replies)
			}
			say("user", t.texts.questions)
		}
		a.addStep()
	}
	return a
}

func (a *steppingAgent) addStep() {
	result := a.texts.outputs[a.nextCall%len(a.texts.outputs)]
	a.history = append(a.history, fmt.Appendf(nil, a.protocol.call, a.nextCall), fmt.Appendf(nil, a.protocol.result, a.nextCall, result))
	a.nextCall++
}

// takeUnstored returns the messages that the server does not have yet.
func (a *steppingAgent) takeUnstored() [][]byte {
	unstored := a.history[a.storedMessages:]
	a.storedMessages = len(a.history)
	return unstored
}

func (a *steppingAgent) storeHistory() error {
	const batchMax = 500
	for batch := range slices.Chunk(a.takeUnstored(), batchMax) {
		if err := a.changes.Append(a.id, batch); err != nil {
			return err
		}
	}
	return nil
}

func (a *steppingAgent) appendForChanges() error {
	_, err := a.changes.Turn(a.id, a.takeUnstored())
	return err
}

func (a *steppingAgent) appendForWindow() error { return a.appendWith("") }

func (a *steppingAgent) appendWithRecall() error { return a.appendWith("&recall_tokens=2000") }

func (a *steppingAgent) appendWith(query string) error {
	body := fmt.Appendf(nil, `{"messages":[%s]}`, bytes.Join(a.takeUnstored(), []byte(",")))
	_, err := a.call(a.server, http.MethodPost, messagesPath(a.id)+"?window=true&format="+otherFormat+query, body, http.StatusCreated)
	return err
}

func (a *steppingAgent) sendResult() error { return a.callModel(a.takeUnstored(), "append") }

func (a *steppingAgent) resend() error { return a.callModel(a.history, "record") }

// callModel sends messages with a value of X-Fastpaca-History. The model replies with the next call.
func (a *steppingAgent) callModel(messages [][]byte, mode string) error {
	a.model.next.Store(&stepReply{a.protocol, fmt.Sprintf(a.protocol.call, a.nextCall)})
	a.storedMessages = len(a.history) + 1
	body := fmt.Appendf(nil, a.protocol.request, bytes.Join(messages, []byte(",")))
	_, err := a.call(a.server, http.MethodPost, a.protocol.path, body, http.StatusOK, "X-Fastpaca-Context", a.id, "X-Fastpaca-History", mode)
	return err
}
