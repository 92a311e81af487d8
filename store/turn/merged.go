package turn

import "github.com/fastpaca/context-store/internal/jsonscan"

// Clients of Anthropic merge consecutive messages of the user into one. If a purged message has no
// reply in their history, as after a rejected regeneration, its blocks begin the next question:
//
//	stored   q1 a1 x a2          x was q2
//	sent     q1 a1 [q2 q3]       is read as q1 a1 [q3]

// maxSplits bounds the places at which one message is tried as two.
const maxSplits = 8

// FindMerged returns the number of blocks of purged messages that begin a message of the request,
// by its index. It changes the prints of those messages to that of the rest.
func FindMerged(input [][]byte, prints []Print, log Log) (merged map[int]int) {
	purged := (&matcher{log: log}).rememberedAnywhere()
	delete(purged, 0)
	if len(purged) == 0 {
		return nil
	}
	for i, json := range input {
		if prints[i].reply || purged[prints[i].hash] {
			continue
		}
		count := countPurgedBlocks(json, purged)
		if count == 0 {
			continue
		}
		if merged == nil {
			merged = map[int]int{}
		}
		merged[i] = count
		prints[i] = Fingerprint(withoutBlocks(json, count))
	}
	return merged
}

// countPurgedBlocks counts the first blocks of a message that make up purged messages. It leaves
// at least one block.
func countPurgedBlocks(json []byte, purged map[uint64]bool) (count int) {
	fields := jsonscan.ParseFields(json)
	blocks := jsonscan.List(fields.Get("content"))
	splits := 0
	for end := 1; end < len(blocks) && splits < maxSplits; end++ {
		if jsonscan.ParseFields(blocks[end]).Text("type") == "tool_result" {
			continue // the results of a step are one message
		}
		splits++
		part := fields.With("content", jsonscan.AppendList(nil, blocks[count:end]))
		if purged[Fingerprint(part.Encode()).hash] {
			count = end
		}
	}
	return count
}

// withoutBlocks returns a message without its first count blocks.
func withoutBlocks(json []byte, count int) []byte {
	if count == 0 {
		return json
	}
	fields := jsonscan.ParseFields(json)
	blocks := jsonscan.List(fields.Get("content"))
	return fields.With("content", jsonscan.AppendList(nil, blocks[count:])).Encode()
}
