package message_test

import (
	"encoding/json"
	"os"
	"regexp"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
)

// The readers of Blocks are tested with the samples, so a new example in the manual needs one.
func TestSamplesIncludeTheManual(t *testing.T) {
	known := map[string]bool{}
	for _, sample := range convtest.Samples() {
		known[string(sample.Message)] = true
	}
	page, err := os.ReadFile("../../docs/messages.md")
	require.NoError(t, err)
	lists := regexp.MustCompile("(?s)```json\n(\\[.*?)```").FindAllSubmatch(page, -1)
	require.Len(t, lists, len(message.Formats()))
	for _, list := range lists {
		var examples []json.RawMessage
		require.NoError(t, json.Unmarshal(list[1], &examples))
		for _, example := range examples {
			require.True(t, known[string(example)], "add to internal/testkit/convtest/samples.json: %s", example)
		}
	}
}

func FuzzBlocks(f *testing.F) {
	for _, sample := range convtest.Samples() {
		f.Add(sample.Stored())
	}
	f.Fuzz(func(t *testing.T, stored []byte) {
		var m message.Message
		if m.Read(stored) != nil {
			return
		}
		for _, purpose := range []message.Purpose{message.ForReading, message.ForSearch} {
			for block := range m.Blocks(purpose) {
				require.True(t, utf8.ValidString(block.ID+block.Name+block.URL()+string(block.Text)))
			}
			for range m.Blocks(purpose) {
				break // an iterator that goes on after this panics
			}
		}
	})
}
