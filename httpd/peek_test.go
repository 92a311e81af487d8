package httpd

import "github.com/fastpaca/context-store/shard/state"

// Peek implements Store: there is nothing to be behind.
func (m *memoryStore) Peek(id []byte, v *state.View) state.Code { return m.Read(id, v) }

func (s *replicaStore) Peek(id []byte, v *state.View) state.Code { return s.Read(id, v) }
