package stream

import (
	"time"

	"github.com/fastpaca/context-store/internal/quota"
)

// Each subscriber has its own copy of an event, and a message may have megabytes. So a stream takes room before it
// loads a large event, and keeps that until its client has the event. The room is not that of requests, which
// slow subscribers could otherwise fill.

const (
	// freeEvent is the size of the largest event that needs no room. Config.Max bounds those.
	freeEvent = 64 << 10
	// eventCopies is how often a stream holds a message while it makes the event: loaded, encoded and framed.
	eventCopies = 3
	// roomPoll is how often a stream that waits for room checks whether it has ended.
	roomPoll = 250 * time.Millisecond
	// holdStalls times Options.StallTimeout is how long a client may take for a large event while others wait for room.
	// A stream waits twice as long.
	holdStalls = 3
)

// awaitRoom raises an empty share to the cost of an event. It returns false if the stream has ended, or quit is closed.
// Any goroutine of the stream may call it for its own share.
func (s *Stream) awaitRoom(share *quota.Share, size int, quit <-chan struct{}) bool {
	*share = s.set.room.Share(s.params.Client.Caller)
	until := time.Now().Add(2 * holdStalls * s.set.opt.StallTimeout)
	for time.Now().Before(until) {
		// Admit returns at once if too many of the caller's streams wait.
		poll := time.After(roomPoll)
		if share.Admit(eventCopies*size, roomPoll) {
			return true
		}
		select {
		case <-s.quit:
			return false
		case <-quit:
			return false
		case <-poll:
		}
	}
	s.end(causeLost) // the client resumes with its cursor
	return false
}

// holdsUpOthers reports whether a write that began at a time has kept its room for too long.
func (s *Stream) holdsUpOthers(began time.Time) bool {
	isLate := time.Since(began) > holdStalls*s.set.opt.StallTimeout
	return s.share.Size() > 0 && isLate && s.set.room.Stats().Waiting > 0
}

// startFeed starts s.feed, whose large events take their room in the name of s.
func (s *Stream) startFeed() {
	switch f := s.feed.(type) {
	case *localFeed:
		f.stream = s
	case *relayFeed:
		f.stream = s
	}
	s.feed.start(s.wake)
}
