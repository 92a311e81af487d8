package httpd

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/mcp"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

func newMCPRig(t *testing.T) *rig {
	return newRig(t, func(c *Config) { c.Routes, c.MaxBodyBytes = mcp.Routes("test"), 1<<20 })
}

// mcpOutput has the fields of the results of both tools that the tests of search and steps need.
type mcpOutput struct {
	Hits     []struct{ Seq, Offset int }
	Messages []struct{ Text string }
}

func (g *rig) useTool(tool, format string, args ...any) (out mcpOutput) {
	g.t.Helper()
	body := g.callMCP(tool, fmt.Sprintf(format, args...))
	result := jsonscan.ParseFields([]byte(body)).Object("result")
	require.False(g.t, result.IsTrue("isError"), body)
	require.NoError(g.t, json.Unmarshal(result.Get("structuredContent"), &out))
	return out
}
