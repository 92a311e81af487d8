package httpd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/apiclient"
	"github.com/fastpaca/context-store/store/turn"
)

// TestFirstTurnCountsImagesByItsEstimator: the gateway counts a request before its context exists.
func TestFirstTurnCountsImagesByItsEstimator(t *testing.T) {
	g := newRig(t)
	request := turn.Request{
		Format: "openai", Mode: turn.Append, Measure: true, New: turn.Defaults{Estimator: "gemini"},
		Input: [][]byte{[]byte(`{"role":"user","content":[` + apiclient.ImagePart(128, 128) + `]}`)},
	}
	_, response, err := g.s.self.Chat("c").BeginTurn(t.Context(), "k", &request, "")
	require.NoError(t, err)
	window, err := turn.DecodeWindow(response)
	require.NoError(t, err)
	require.EqualValues(t, 1120, window.Estimate)
}
