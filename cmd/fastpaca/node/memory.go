package node

import (
	"github.com/fastpaca/context-store/httpd"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/shard"
)

// largestBodyMemory is the memory from which a node accepts httpd.LargestBodyBytes by default. A burst of such
// files, with the copies that their turns and snapshots make, can kill a node of 1 GiB.
const largestBodyMemory = 3_000_000_000

// planMemory fits the settings that the operator has not set to a node with total bytes of memory,
// 0 if that is unknown. Call it once.
func (s *settings) planMemory(total int64) {
	s.memory.Total = total
	s.memory.NeverEvicts = s.parkAfter == 0
	s.archive.s3.Memory = s.memory
	isKnown := s.memory.Process() > 0
	if !s.maxBodySet && isKnown && s.memory.Process() < largestBodyMemory {
		s.maxBodyBytes = httpd.DefaultMaxBodyBytes
	}
	if !s.inflightSet {
		s.inflightBytes = s.memory.Queue(s.inflightBytes, int64(s.maxBodyBytes+commandSlack))
	}
	if !s.walSoftSet {
		// The log shrinks by whole segments.
		s.walSoftBytes = s.memory.Queue(s.walSoftBytes, s.segmentBytes)
	}
}

// maxCommandBytes returns the size of the largest command. By default it does not depend on this node's memory:
// a leader has to store, and to fork, what a larger node has accepted.
func (s *settings) maxCommandBytes() int {
	if s.maxBodySet {
		return s.maxBodyBytes + commandSlack
	}
	return httpd.LargestBodyBytes + commandSlack
}

// maxMessageBytes returns the size of the largest message that the gateway can store. Its writes have no limit
// but that of a command.
func (s *settings) maxMessageBytes() int {
	const envelope = 32 << 10 // the id, the settings of a new context, and the digests of the parts
	return shard.CommandLimit(s.maxCommandBytes(), s.inflightBytes, s.segmentBytes) - envelope
}

// modelBodyBytes returns httpd.Config.ModelBodyBytes. A turn holds several copies of its request, so the
// limit follows that of other bodies only if the operator has chosen it.
func (s *settings) modelBodyBytes() int {
	if s.maxBodySet {
		return s.maxBodyBytes * httpd.ModelBodyFactor
	}
	return httpd.DefaultMaxBodyBytes * httpd.ModelBodyFactor
}

// warnLowMemory logs a warning if the node has less memory than it needs.
func warnLowMemory(plan quota.Plan, log *ops.Logger) {
	if !plan.BelowMinimum() {
		return
	}
	say := log.Func()
	say(ops.LevelWarn, "memory_below_minimum",
		"this node has too little memory, and may be killed under load; give it at least 256 MiB for text, or 512 MiB for images",
		"memory_bytes", plan.Total)
}
