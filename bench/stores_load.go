package main

import (
	"errors"
	"slices"
	"sync"

	"github.com/fastpaca/context-store/bench/peers"
)

// turnConns is the number of connections. Each has its own share of the conversations.
const turnConns = 8

// appendMessagesMax is the most that our server accepts in one append.
const appendMessagesMax = 1000

// store is a server with its conversations.
type store struct {
	server *server // nil for Postgres, which has many processes
	dial   func(conn int, how reading) (peers.Session, error)
	steps  []int // appended so far, by conversation
	cursor int   // where the next round begins among the conversations
	// visits makes an open loop return to each conversation for turnsPerVisit turns.
	visits bool

	emptyResident int64 // memory of our server before it was filled
}

// reading says how a session reads windows.
type reading struct {
	format string
	// held makes it read only what is new.
	held *peers.WindowIDs
}

// each runs f on all connections at once.
func (s *store) each(how reading, f func(conn int, session peers.Session) error) error {
	var sessions [turnConns]peers.Session
	for i := range sessions {
		session, err := s.dial(i, how)
		if err != nil {
			return err
		}
		defer session.Close()
		sessions[i] = session
	}
	var errs [turnConns]error
	var wg sync.WaitGroup
	for i, session := range sessions {
		wg.Go(func() { errs[i] = f(i, session) })
	}
	wg.Wait()
	return errors.Join(errs[:]...)
}

// eachConversation runs f once for each conversation.
func (s *store) eachConversation(how reading, f func(i int, session peers.Session) error) error {
	return s.each(how, func(conn int, session peers.Session) error {
		for i := conn; i < len(s.steps); i += turnConns {
			if err := f(i, session); err != nil {
				return err
			}
		}
		return nil
	})
}

// fill gives each conversation a history that is somewhat longer than the budget.
func (s *store) fill(a *agent, tokens int) error {
	return s.eachConversation(reading{}, func(i int, session peers.Session) error {
		var messages [][]byte
		messages, s.steps[i] = a.history(i, tokens)
		for batch := range slices.Chunk(messages, appendMessagesMax) {
			if err := session.Append(contextID(turnPrefix, i), batch); err != nil {
				return err
			}
		}
		return nil
	})
}

// readAll reads each conversation once.
func (s *store) readAll(how reading) error {
	return s.eachConversation(how, func(i int, session peers.Session) error {
		_, err := session.Read(contextID(turnPrefix, i))
		return err
	})
}

// holdWindows takes one turn in each conversation, so that the application holds its window. A read
// would not do: any node serves that, but a turn is served by the leader, whose cache may be empty.
func (s *store) holdWindows(a *agent, how reading) error {
	return s.eachConversation(how, func(i int, session peers.Session) error {
		_, err := session.Turn(contextID(turnPrefix, i), a.step(i, s.steps[i]))
		s.steps[i]++
		return err
	})
}
