package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/testos"
)

func TestPerfSectionsNameScenarios(t *testing.T) {
	for _, s := range perfSections {
		for _, args := range []string{s.args, s.quick} {
			if !strings.HasPrefix(args, "-only") {
				continue // none, or those of bench/latency
			}
			o, err := parseOptions(strings.Fields(args))
			require.NoError(t, err, s.name)
			_, err = pick(o.only)
			require.NoError(t, err, s.name)
		}
	}
	_, err := pickSections("steps,nonsense")
	require.ErrorContains(t, err, `"nonsense"`)
}

func TestAFailedSectionDoesNotEndTheRun(t *testing.T) {
	args := []string{"-perf", "whole,memory", "-whole-replies", "1", "-steady-rate", "0", "-bin", "unused", "-dir", t.TempDir()}
	o, err := parseOptions(args)
	require.NoError(t, err)
	var out strings.Builder
	require.Error(t, measurePerf(t.Context(), &out, o, args))
	require.Regexp(t, `(?s)## A whole turn.*FAILED.*## Past the memory limit.*FAILED`, out.String())
}

// measureRow fails unless each message is stored exactly once.
func TestAgentStepsAreStored(t *testing.T) {
	testos.NeedLinux(t)
	suite.Need(t, suite.E2E)
	texts, err := newAgent()
	require.NoError(t, err)
	steps := &stepBench{bench: newTestBench(t), texts: texts, model: newStepModel(200_000), stored: 3, measured: 2}
	defer steps.model.Close()
	steps.bin, err = proc.Binary(t.TempDir())
	require.NoError(t, err)
	for _, row := range stepRows {
		if row.agents == 1 {
			_, err := steps.measureRow(row)
			require.NoError(t, err, row.name)
		}
	}
}
