package state

import "encoding/binary"

// A planned claim has a token limit, and starts right after the summary even if the policy has cut
// the messages there. Those may have left the memory of some replicas, so the state machine cannot
// choose where the claim ends: the leader plans that, and the command carries the result. From
// RulesKeep on.

// flagPlanned marks a claim that ends with: through u64 | seen u64. Only appends use its bit
// otherwise.
const flagPlanned = flagFirstSeq

// EncodePlannedClaim appends a command that claims the messages through a place, which PlanClaim
// has returned for the version seen. If through is 0, the command fails with ConflictSummarized
// and the context is no longer due.
func EncodePlannedClaim(dst, id []byte, ttlMs, through, seen uint64) []byte {
	dst = binary.LittleEndian.AppendUint64(appendHeader(dst, kindClaim, flagPlanned, id, 0), ttlMs)
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, through), seen)
}
