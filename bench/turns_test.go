package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/bench/peers"
	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/testos"
)

func TestTurnsAreStored(t *testing.T) {
	testos.NeedLinux(t)
	suite.Need(t, suite.E2E)
	bin, err := proc.Binary(t.TempDir()) // the fake server of the other tests has no windows
	require.NoError(t, err)
	b := newTestBench(t)
	b.bin = bin
	a, err := newAgent()
	require.NoError(t, err)
	tb := &turnBench{bench: b, agent: a, tokens: 8000, conversations: turnConns}
	s, err := tb.fastpaca(func() (*server, error) { return b.startOurs("") })
	require.NoError(t, err)
	require.InDelta(t, 30, tb.last, 15, "messages of a window")
	before, err := b.storedSeqs(s.server, turnPrefix, turnConns)
	require.NoError(t, err)

	row := &turnRow{store: s, how: reading{format: otherFormat}, appends: true}
	require.NoError(t, row.measure(a, 50*time.Millisecond))
	got := row.rounds[0]
	require.NoError(t, b.checkSeqs(s.server, turnPrefix, turnConns, before+2*got.Requests))
	require.Greater(t, got.BodyBytes/got.Requests, uint64(10_000))

	changes := &turnRow{store: s, how: reading{otherFormat, new(peers.WindowIDs)}, appends: true}
	require.NoError(t, changes.measure(a, 50*time.Millisecond))
	const unmeasured = turnConns // one turn prepares each conversation
	turns := got.Requests + unmeasured + changes.rounds[0].Requests
	require.NoError(t, b.checkSeqs(s.server, turnPrefix, turnConns, before+2*turns))
	require.Less(t, changes.rounds[0].BodyBytes/changes.rounds[0].Requests, got.BodyBytes/got.Requests)

	row.how.format = "unknown"
	require.ErrorContains(t, row.measure(a, time.Millisecond), "invalid_query")
}

func TestPeersReturnAsManyBytesOfOldChats(t *testing.T) {
	testos.NeedLinux(t)
	suite.Need(t, suite.E2E)
	a, err := newAgent()
	require.NoError(t, err)
	a.age = oldChatSteps
	tb := &turnBench{bench: newTestBench(t), agent: a, tokens: 8000, conversations: turnConns}
	tb.opt.previous, err = proc.Binary(t.TempDir()) // tb.bin is the fake server, which has no windows
	require.NoError(t, err)
	s, err := tb.previousRelease()
	require.NoError(t, err)
	require.NoError(t, tb.checkSeqs(s.server, turnPrefix, turnConns, turnConns*(2*oldChatSteps-1)))

	session, err := s.dial(0, reading{format: storedFormat})
	require.NoError(t, err)
	defer session.Close()
	var ours, theirs int
	for i := range turnConns {
		size, err := session.Read(contextID(turnPrefix, i))
		require.NoError(t, err)
		ours += size
		history, _ := a.history(i, tb.tokens)
		for _, m := range history[len(history)-tb.last:] {
			theirs += len(m)
		}
	}
	require.InEpsilon(t, ours, theirs, 0.3)
}
