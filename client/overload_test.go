package client

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAnOverloadedStoreSetsALimit(t *testing.T) {
	var shared struct {
		Messages map[string]struct{ File, Text string }
		Cases    []struct {
			Path, Message string
			Store         bool
		}
	}
	readSharedCases(t, "overload.json", &shared)
	for _, c := range shared.Cases {
		var limiter throttle
		require.True(t, limiter.tryEnter())
		rejection := &Error{Status: 503, Code: codeOverloaded, Message: shared.Messages[c.Message].Text}
		limiter.leave(rejection, attempts{path: "/v1" + c.Path})
		require.Equal(t, c.Store, !limiter.until.IsZero(), "%+v", c)
	}
	for _, message := range shared.Messages {
		if message.File == "" {
			continue
		}
		source, err := os.ReadFile("../" + message.File)
		require.NoError(t, err)
		require.Contains(t, string(source), message.Text, "released clients recognize this text")
	}
}
