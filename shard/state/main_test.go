package state

import (
	"os"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func TestMain(m *testing.M) {
	suite.CollectLess()
	os.Exit(m.Run())
}

// newestMachine returns an empty machine of the state machine version that users run. A test of an
// older version uses machineAt. NewMachine is for logs that raise the version themselves.
func newestMachine(shard uint32) *Machine { return machineAt(shard, NewestRules) }

// machineAt returns an empty machine of a version.
func machineAt(shard, rules uint32) *Machine {
	m := NewMachine(shard)
	if err := m.Apply(1, EncodeRaiseRules(nil, rules), new(Result)); err != nil {
		panic(err)
	}
	m.index = 0 // tests number their entries from 1
	return m
}
