package window

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

func TestFindQuestionReadsNoToolStep(t *testing.T) {
	k := newTalk(t, settings(1000, state.Policy{Strategy: state.Manual}))
	for i, kind := range []role{asQuestion, asReply, asQuestion, asCall, asResult, asCall, asResult} {
		k.append(1, kind.json(i+1))
	}
	messages, index := build(t, k.view(), nil, 0).FindQuestion(func([]byte) bool { return true })
	require.Len(t, messages, 7)
	require.Equal(t, 2, index)
}
