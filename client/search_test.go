package client

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSearchFailsOnAnOlderServer(t *testing.T) {
	for _, older := range []answer{
		says(400, `{"error":"invalid_query","message":"unknown parameter \"per_context\"; supported: q"}`),
		says(200, `{"hits":[]}`, "X-Fastpaca-Ignored", "x, per_context"),
	} {
		c, requests := mock(t, older, says(200, `{"hits":[]}`))
		_, err := c.Search(t.Context(), "kuber*", nil)
		require.ErrorContains(t, err, "upgrade the server")
		_, err = c.Search(t.Context(), "2*3", nil)
		require.NoError(t, err)
		require.Equal(t, "per_context=100&q=kuber%2A", (*requests)[0].query)
		require.Equal(t, "q=2%2A3", (*requests)[1].query)
	}
}
