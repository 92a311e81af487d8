package conformance

import "testing"

// TestAIRatings saves ratings with saveChat, which must keep the records of the replies.
func TestAIRatings(t *testing.T) {
	dir := installClient(t)
	t.Parallel()
	runWithEachAI(t, dir, nil, "rating.test.js")
}
