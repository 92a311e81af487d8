package turn

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestToolThatHasNotRunGetsNoStandIn(t *testing.T) {
	assert.Empty(t, StandIns([][]byte{[]byte(`{"type":"mcp_approval_response","approval_request_id":"a","approve":true}`)}))
	assert.Len(t, StandIns([][]byte{[]byte(`{"type":"function_call_output","call_id":"c","output":"17"}`)}), 1)
}

// The client does not know of it.
func TestStandInIsBlank(t *testing.T) {
	assert.True(t, Fingerprint(StandIns(parse("tool"))[0]).IsBlank())
}
