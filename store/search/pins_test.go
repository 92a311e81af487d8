package search

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPinsCountTheIDsThatTheyHold(t *testing.T) {
	pin := recallPin{selected: make([]pinnedMessage, 50)}
	withoutIDs := pin.bytes()
	for i := range pin.selected {
		pin.selected[i].context = strings.Repeat("c", 36)
	}
	require.Equal(t, withoutIDs+50*36, pin.bytes())
	require.GreaterOrEqual(t, recallPinBytes/pin.bytes(), 10_000)
}
