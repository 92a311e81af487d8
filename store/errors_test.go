package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

func TestSlowReadBlamesNoElection(t *testing.T) {
	var slow, leaderless *Error
	require.ErrorAs(t, ReadOutcome(state.CodeTimeout), &slow)
	require.ErrorAs(t, ReadOutcome(state.CodeUnavailable), &leaderless)
	require.Contains(t, slow.Message, "did not respond in time")

	same := *slow
	same.Message = leaderless.Message
	require.Equal(t, *leaderless, same, "programs see one status and code")
}
