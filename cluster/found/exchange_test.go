package found

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite/golden"
)

func TestExchangeGolden(t *testing.T) {
	g, err := NewGenesis("cluster-1", []Seen{{"a", "inc-a", "h1:1", 0}, {"b", "inc-b", "h2:1", 0}})
	require.NoError(t, err)
	a := Ask{
		Version: 1, From: Seen{"a", "inc-a", "h1:1", 0}, View: []Seen{{"a", "inc-a", "h1:1", 0}, {"b", "inc-b", "h2:1", 0}},
		Promised: "cluster-1", Offer: g,
	}
	got, err := DecodeAsk(golden.Equal(t, "ask.v1.json", EncodeExchange(&a)))
	require.NoError(t, err)
	require.Equal(t, a, got)
	r := Reply{
		Version: 1, From: Seen{"b", "inc-b", "h2:1", 0}, ClusterID: "cluster-1", RaftID: 2, Verdict: VerdictGo, Accepted: true,
		Standing: StandingMember, Welcome: &Welcome{ClusterID: "cluster-1", RaftID: 3, Genesis: g, Nodes: g.Nodes},
	}
	back, err := DecodeReply(golden.Equal(t, "reply.v1.json", EncodeExchange(&r)))
	require.NoError(t, err)
	require.Equal(t, r, back)
}
