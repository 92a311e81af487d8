package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/testos"
)

func TestPeersReturnAsManyBytesOfOldChats(t *testing.T) {
	testos.NeedLinux(t)
	suite.Need(t, suite.E2E)
	a, err := newAgent()
	require.NoError(t, err)
	a.age = oldChatSteps
	tb := &turnBench{bench: newTestBench(t), agent: a, tokens: 8000, conversations: turnConns}
	tb.bin, err = proc.Binary(t.TempDir()) // the fake server of the other tests has no windows
	require.NoError(t, err)
	s, err := tb.filled(func() (*server, error) { return tb.startOurs("") })
	require.NoError(t, err)
	require.NoError(t, tb.sampleWindows(s.server))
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
