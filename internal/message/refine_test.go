package message

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestOnlyRenderingRefines: the facts of stored messages were made from what Read returns.
func TestOnlyRenderingRefines(t *testing.T) {
	for _, c := range []struct {
		json          string
		read, refined []Kind
	}{
		{`{"role":"assistant","content":"a","function_call":{"name":null}}`, []Kind{KindText, KindCall}, []Kind{KindText}},
		{`{"type":"ai","content":"a","additional_kwargs":{"function_call":{}}}`, []Kind{KindText, KindCall}, []Kind{KindText}},
		{`{"type":"ai","content":"a","additional_kwargs":{"reasoning_content":"b"}}`, []Kind{KindText}, []Kind{KindText, KindReasoning}},
		{`{"type":"ai","content":[{"type":"reasoning_content","reasoning_content":{"text":"b"}}]}`, []Kind{KindOther}, []Kind{KindReasoning}},
	} {
		var m Message
		kinds := func() (list []Kind) {
			for _, p := range m.Parts {
				list = append(list, p.Kind)
			}
			return list
		}
		require.NoError(t, m.Read([]byte(c.json)))
		require.Equal(t, c.read, kinds(), c.json)
		m.refine()
		require.Equal(t, c.refined, kinds(), c.json)
	}
}

func TestEncryptedReasoningBesidePartsCounts(t *testing.T) {
	item := `{"type":"reasoning","encrypted_content":"` + strings.Repeat("gAAA", 2700) + `"}`
	for _, json := range []string{
		`{"type":"ai","content":"a","additional_kwargs":{"reasoning":` + item + `}}`,
		`{"role":"assistant","content":"a","reasoning_items":[` + item + `]}`,
	} {
		var m Message
		require.NoError(t, m.Read([]byte(json)))
		require.InDelta(t, 1600, m.TokensBesideParts(nil), 100)
	}
}
