package main

import "fmt"

// residentScenario runs only where -only names it, because it has no baseline.
var residentScenario = scenario{"resident", "memory of an active conversation; only with -only resident", 60, 15, residentMemory}

// residentMemory measures what a node keeps for conversations that have just been written and read.
func residentMemory(b *bench) error {
	a, err := newAgent()
	if err != nil {
		return err
	}
	for i, t := range []*turnBench{
		{bench: b, agent: a, tokens: 8000, conversations: b.pickInt(1000, 200)},
		{bench: b, agent: a, tokens: 100_000, conversations: b.pickInt(1000, 200)},
		{bench: b, agent: a.aged(), tokens: 8000, conversations: b.pickInt(200, 40)},
	} {
		b.stepOf(1.0/3, "%s", t.chats())
		s, err := t.filled(func() (*server, error) { return t.startOurs("") })
		if err != nil {
			return err
		}
		if err := s.readAll(reading{format: storedFormat}); err != nil {
			return err
		}
		full, err := s.server.resident()
		if err != nil {
			return err
		}
		kilobytes := float64(full-s.emptyResident) / float64(t.conversations) / 1000
		b.rep.Fact(fmt.Sprint("resident.", i), "resident memory for an active conversation, "+t.chats(), kilobytes, "KB")
		b.stopAll()
	}
	return nil
}
