package search

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/fulltext"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/storetest"
)

// olderLeader leads every shard, and responds as the releases without Options do.
type olderLeader struct{ store.Peers }

func (olderLeader) Local(uint32) bool    { return false }
func (olderLeader) Leader(uint32) uint64 { return 2 }

func (olderLeader) Witnesses(state.ShardSet) func(state.ShardSet) state.Witnesses {
	return func(state.ShardSet) state.Witnesses {
		return state.Witnesses(nil).Append(state.Witness{Node: 1, Term: 1})
	}
}

func (olderLeader) Ask(_ uint32, _ store.Topic, _ string, request []byte, _ time.Time) ([]byte, state.Code) {
	shards, body := store.SplitRequest(request)
	var spec struct{ Query string }
	if json.Unmarshal(body, &spec) != nil {
		return nil, state.CodeUnavailable
	}
	if _, err := fulltext.Parse(spec.Query); err != nil {
		return nil, state.CodeUnavailable
	}
	answer, _ := store.AnswerPage(nil, shards, nil, func(state.ShardSet, state.Witnesses) (state.ListPage, state.ShardSet, state.Code) {
		return state.ListPage{Items: []state.ListItem{{JSON: []byte(`{"id":"c","n":1,"words":4}`)}}}, shards, state.CodeOK
	})
	return answer, state.CodeOK
}

func TestOlderNodeFailsOnlySearchesThatItWouldGetWrong(t *testing.T) {
	s := New(store.New(store.Config{Node: storetest.Node(t), Counter: storetest.Counter(t), Peers: olderLeader{}}), nil)
	found, err := s.Scan(&Spec{Query: "kuber 2*3", Options: &Options{}})
	require.NoError(t, err)
	require.Len(t, found.Results, 1)

	wordless := &Spec{Options: &Options{AfterMs: new(int64)}}
	wordless.MatchAnyText()
	for _, spec := range []*Spec{
		wordless,
		{Query: "kuber*", Options: &Options{}},
		{Query: "kuber", Options: &Options{PerContext: 1}},
		{Query: "kuber", Options: &Options{BeforeMs: new(int64)}},
	} {
		_, err := s.Scan(spec)
		require.ErrorContains(t, err, "finish the upgrade")
	}
}

func TestSearchOfAnOlderNodeKeepsItsTerms(t *testing.T) {
	require.Equal(t, "run ", (&Spec{Query: "the* run runs*"}).Parse().String())
}
