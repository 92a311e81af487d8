package conformance

import "testing"

// TestAIOlderMessages reads chats backward with loadChat.
func TestAIOlderMessages(t *testing.T) {
	dir := installClient(t)
	t.Parallel()
	runWithEachAI(t, dir, nil, "older.test.js")
}
