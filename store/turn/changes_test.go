package turn

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message/lineartest"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// plainTurns is the inspector of a log that only turns have written, without files or hidden messages.
type plainTurns struct{ inspector }

func (plainTurns) writerOf(uint64) writer                { return gatewayWriter }
func (plainTurns) hasOnlyFiles(uint64) bool              { return false }
func (plainTurns) hasWaited() bool                       { return false }
func (plainTurns) knownSummary() Summary                 { return Summary{} }
func (plainTurns) lastHiding(_, _ uint64) (uint64, bool) { return 0, false }

// The gap after a pinned head grows with the chat, and each turn reads it.
func TestWorkOfAGapIsLinear(t *testing.T) {
	if testing.Short() {
		t.Skip("it builds a binary that counts the statements of large inputs")
	}
	suite.Sequential(t)
	gap := func(n int) {
		var stored strings.Builder
		for i := range n {
			fmt.Fprintf(&stored, "q%d A%d ", i, i)
		}
		log := newLog("+Hello " + stored.String() + "last Last")
		sent := testPrints.OfAll(parse("Hello last Last new"))
		match := Match(sent, log, Options{FullHistory: true})
		found := findChanges(sent, log, &match, false, plainTurns{})
		require.Empty(t, found.hidden)
	}
	lineartest.Check(t, map[string]func(int){"a gap": gap}, ".")
}
