package search

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPinsAreBounded(t *testing.T) {
	var pins recallPins
	pin := recallPin{selected: []pinnedMessage{{context: strings.Repeat("c", 1<<20)}}}
	for i := range 200 {
		pins.put(pinKey{byte(i)}, pin, recallPinBytes)
		pins.put(pinKey{255}, pin, recallPinBytes)
		require.LessOrEqual(t, (len(pins.newer)+len(pins.older))*pin.bytes(), recallPinBytes+2*pin.bytes())
	}
	for key, want := range map[byte]bool{0: false, 180: true, 255: true} {
		_, ok := pins.get(pinKey{key})
		require.Equal(t, want, ok, key)
	}
}
