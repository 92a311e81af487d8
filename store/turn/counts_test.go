package turn

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/search"
	"github.com/fastpaca/context-store/store/storetest"
)

func TestToolsAndInstructionsAreCountedOnce(t *testing.T) {
	st := store.New(store.Config{Node: storetest.Node(t), Counter: storetest.Counter(t)})
	leader := NewLeader(st, search.New(st, nil), nil)
	tools, prompt := bytes.Repeat([]byte("1"), 4000), bytes.Repeat([]byte("p"), 800)
	fixedTokens := func(estimator string) uint64 {
		op := st.NewOp()
		op.ID = []byte("chat")
		defer op.Reset()
		r := Request{Format: "openai", Mode: Auto, ReadOnly: true, Overhead: tools}
		r.New.Estimator = estimator
		r.Instructions = [][]byte{fmt.Appendf(nil, `{"role":"system","content":"%s"}`, prompt)}
		r.Input = [][]byte{fmt.Appendf(nil, `{"role":"user","content":"%s?"}`, prompt)}
		w, err := leader.Begin(&op, "key", r, nil)
		require.NoError(t, err)
		return w.Fixed
	}
	for range 2 {
		require.EqualValues(t, 1200, fixedTokens("chars:4"))
		require.EqualValues(t, 2400, fixedTokens("chars:2"))
	}

	const missing = -1
	lookUp := leader.counts.cached("chars:4", func([]byte) int { return missing })
	require.Equal(t, 1000, lookUp(tools))
	require.Equal(t, 200, lookUp(prompt))
	require.Equal(t, missing, lookUp(append(prompt, '?')), "questions do not repeat")

	copy(tools, "\U0001F600\U0001F600\U0001F600\U0001F600") // as many bytes, and 12 characters fewer
	require.EqualValues(t, 1197, fixedTokens("chars:4"))
}
