package store

import (
	"encoding/binary"
	"encoding/json"

	"github.com/fastpaca/context-store/internal/wire"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// erasuresPart is a node's answer about the shards that it leads. The body of the question is
// through i64 | batch u64.
type erasuresPart struct {
	Served  state.ShardSet       `json:"served"`
	Summary shard.ErasureSummary `json:"summary"`
}

var errNoReceipt = ErrUnavailable.New("a receipt needs the leaders of all shards, and one is unavailable; retry shortly")

// SummarizeErasures collects the progress of purges from the leaders of all shards.
func (s *Store) SummarizeErasures(q state.ErasureQuery) (sum shard.ErasureSummary, err error) {
	body := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(q.ThroughMs)), q.Batch)
	here := func(shards state.ShardSet, _ state.Witnesses) (shard.ErasureSummary, state.ShardSet, state.Code) {
		return s.Node.Erasures(shards, q)
	}
	parts, err := gather(s, Question{Topic: TopicErasures, Body: body, Shards: state.AllShards()}, here, readErasures)
	if err != nil {
		return sum, errNoReceipt
	}
	for i := range parts {
		sum.Add(&parts[i])
	}
	return sum, nil
}

// AnswerErasures appends the answer to another node's SummarizeErasures.
func (s *Store) AnswerErasures(dst, request []byte) ([]byte, error) {
	r := wire.Reader{Rest: request}
	shards := readShards(&r)
	sum, served, code := s.Node.Erasures(shards, state.ErasureQuery{ThroughMs: int64(r.U64()), Batch: r.U64()})
	if served.Len() == 0 {
		return nil, ReadOutcome(code)
	}
	text, _ := json.Marshal(erasuresPart{served, sum}) // strings and numbers always encode
	return append(dst, text...), nil
}

func readErasures(answer []byte) (shard.ErasureSummary, state.ShardSet) {
	var part erasuresPart
	if json.Unmarshal(answer, &part) != nil {
		return part.Summary, state.ShardSet{}
	}
	return part.Summary, part.Served
}
