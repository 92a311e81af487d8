package turn

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// markedSamples have MARK where a breakpoint may stand.
var markedSamples = []string{
	`{"role":"user","content":[{"type":"image_url","image_url":{"url":"a"}MARK}]}`,
	`{"role":"tool","tool_call_id":"c","content":[{"type":"text","text":"a"MARK}]}`,
	`{"type":"function_call_output","call_id":"c","output":[{"type":"input_text","text":"a"MARK},{"type":"input_image","file_id":"f"MARK}]}`,
}

var markForms = []string{"", `,"prompt_cache_breakpoint":{"mode":"explicit"}`, `,"prompt_cache_breakpoint":{"mode":"explicit","ttl":"12h"}`}

// releasedPrint is Fingerprint as release 0.9.0 computes it, for which a breakpoint is a field like any other.
func releasedPrint(json string) Print {
	return Fingerprint([]byte(strings.ReplaceAll(json, "prompt_cache_breakpoint", "other")))
}

func TestPurgedMessageMatchesWithAnyBreakpoints(t *testing.T) {
	for _, sample := range markedSamples {
		unmarked := releasedPrint(strings.ReplaceAll(sample, "MARK", ""))
		isSent := func(hash uint64) bool { return hash == unmarked.hash }
		for _, mark := range markForms {
			json := strings.ReplaceAll(sample, "MARK", mark)
			require.Equal(t, unmarked, Fingerprint([]byte(json)), "a moved mark is no change")

			upgraded, _ := currentPrints(releasedPrint(json), Print{}, isSent)
			require.Equal(t, unmarked, upgraded, "0.9.0 has purged %s", json)

			var f fingerprinter
			stored, resent := f.printsToSeal(f.of([]byte(json)), Print{})
			require.Subset(t, []Print{stored, resent}, []Print{releasedPrint(json), unmarked}, "0.9.0 reads the purge of %s", json)
			stored, resent = currentPrints(stored, resent, isSent)
			require.Equal(t, []Print{unmarked, {}}, []Print{stored, resent}, json)

			version := Fingerprint(parse("version")[0])
			stored, resent = f.printsToSeal(f.of([]byte(json)), version)
			stored, resent = currentPrints(stored, resent, isSent)
			require.Equal(t, []Print{unmarked, version}, []Print{stored, resent}, json)
		}
	}
}

func TestRollbackKnowsAPurgedMessageThatGetsABreakpoint(t *testing.T) {
	var f fingerprinter
	_, resent := f.printsToSeal(f.of([]byte(strings.ReplaceAll(markedSamples[0], "MARK", ""))), Print{})
	require.Equal(t, releasedPrint(strings.ReplaceAll(markedSamples[0], "MARK", markForms[1])), resent)
}
