package turn

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyAPurgedPromptIsNotStoredAgain(t *testing.T) {
	for stored, want := range map[string]bool{
		"x:sys a A":           true,
		"x:sys2 a A":          true, // it may only have stated another time
		"x a A":               true,
		"x x:a x:A":           true,
		"x x x":               true,
		"x x A":               true,
		"-title -T x:sys a A": true,
		"sys2 x a A":          true,
		"sys x x b B":         false,
		"sys2 x:a x:A b B":    false,
		"sys2 x A":            false,
		"sys2 a A x x":        false,
		"x:a x:think x:A":     false,
		"x:a x x:A":           false,
		"-sys a A":            false,
	} {
		assert.Equal(t, want, mayRepeatPurgedPrompt(testPrints.OfAll(parse("sys")), newLog(stored)), stored)
	}
}
