package testnode

import (
	"slices"

	"github.com/fastpaca/context-store/internal/testkit/memfind"
)

// ClearCaches drops all that the nodes have derived from messages, such as render plans and digests.
func (c *Cluster) ClearCaches() {
	for _, m := range c.members {
		m.node.Load().Shard().Cache().Clear()
	}
}

// CachesHave reports whether the cache of any node has a text. No request may be in flight.
func (c *Cluster) CachesHave(text string) bool {
	return slices.ContainsFunc(c.members, func(m *member) bool { return memfind.Has(m.node.Load().Shard().Cache(), text) })
}
