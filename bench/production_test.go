package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/testos"
)

func TestProductionKeepsItsTurns(t *testing.T) {
	testos.NeedLinux(t)
	suite.Need(t, suite.E2E)
	bin, err := proc.Binary(t.TempDir())
	require.NoError(t, err)
	b := newTestBench(t)
	b.bin = bin
	a, err := newAgent()
	require.NoError(t, err)
	plan := productionPlan{
		chats: 20, activeChats: 2, rate: 10,
		settings: []string{"FASTPACA_PARK_AFTER_MS=500", "FASTPACA_ARCHIVE_FLUSH_INTERVAL_MS=200", "FASTPACA_ERASE_DEADLINE_MS=1000"},
		warmUp:   time.Second / 2, withBackup: time.Second / 2, afterRestart: time.Second,
		rest: 2 * time.Second, expiring: time.Second, idle: time.Second,
	}
	s, err := b.startSite(a, plan.chats, plan.activeChats, plan.settings)
	require.NoError(t, err)
	defer s.stop()
	require.NoError(t, s.fill())
	filled := s.acked.Load()

	result := productionResult{release: "tested"}
	require.NoError(t, s.measureExpiries(plan, &result.large))
	require.Positive(t, result.large.kilobytes)

	restarted := s.server.rest[1]
	oldProcess := restarted.PID()
	require.NoError(t, s.measureLoad(plan, &result))
	require.NotEqual(t, oldProcess, restarted.PID())
	require.Len(t, result.afterRestart.outcomes, 10)
	require.Positive(t, result.afterRestart.cpu, "it includes the process that has ended")
	require.EqualValues(t, 20*2*stepsPerTurn, s.acked.Load()-filled, "20 turns of three steps")
	require.NoError(t, s.checkStored())
	s.acked.Add(1)
	require.ErrorContains(t, s.checkStored(), "20 chats hold")

	b.showProduction(plan, []productionResult{result})
	require.Regexp(t, `the first 1 s after a restart \| tested \| [0-9]`, b.rep.Markdown())
}
