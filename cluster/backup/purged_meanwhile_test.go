package backup

import (
	"bytes"
	"context"
	"encoding/gob"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// wholeChat returns all messages of "chat", with the details of those in memory.
func (s *testStore) wholeChat() (all []ring.Stored) {
	var v state.View
	require.Equal(s.t, state.CodeOK, s.node.Read([]byte("chat"), &v))
	for uint64(len(all)) < v.Last {
		data, err := s.node.Shard().ReadRun("chat", v.MessagesKey(), uint64(len(all)+1), v.Last)
		require.NoError(s.t, err)
		msgs, err := state.ParseRun(data)
		require.NoError(s.t, err)
		all = append(all, msgs...)
	}
	return all
}

// asOlderNode serves a request as commit 1b13e5f does.
func (s *testStore) asOlderNode(req *request) ([]byte, error) {
	if req.Call.Op == cluster.OpCapture {
		req.Call.From = 0
	}
	resp, err := Transport(s.transport).send(ctx, req)
	if err == shard.ErrChanged {
		resp = &response{Changed: true}
	} else if err != nil {
		return nil, err
	}
	for i := range resp.Reply.Contexts {
		resp.Reply.Contexts[i].Erased = nil
	}
	var body bytes.Buffer
	err = gob.NewEncoder(&body).Encode(resp)
	return body.Bytes(), err
}

func TestPurgesDuringABackup(t *testing.T) {
	suite.Sequential(t)
	const messages = 120
	for name, c := range map[string]struct {
		inHistory, olderNode bool
	}{
		"in memory":        {},
		"in history files": {inHistory: true},
		"on an older node": {olderNode: true},
	} {
		t.Run(name, func(t *testing.T) {
			var opt shard.Options
			if c.inHistory {
				opt = shard.Options{TailKeep: 2, SpillBytes: 1}
			}
			s := startStore(t, t.TempDir(), opt)
			for i := range messages {
				s.add("chat", fmt.Sprint(i, strings.Repeat(" word", 6000)))
			}
			if c.inHistory {
				s.await("the messages have left memory", func() bool {
					s.add("chat", "later")
					s.submit(state.BeginCompact(nil, state.AppendHeader{ID: []byte("chat")}))
					return s.wholeChat()[messages-10].Version == 0
				})
			}

			// A purge and an append come before each read. An older node gets only one, of a stored run.
			order := rand.New(rand.NewPCG(1, 2)).Perm(messages)
			reads := 0
			change := func(seq uint64) {
				s.submit(state.EncodePurgeMessages(nil, []byte("chat"), 0, [16]byte{}, []ring.Range{{From: seq, To: seq}}))
				s.add("chat", "meanwhile")
			}
			repo := newRepository(t)
			res, err := repo.Backup(ctx, func(ctx context.Context, body []byte) ([]byte, error) {
				var req request
				if err := gob.NewDecoder(bytes.NewReader(body)).Decode(&req); err != nil {
					return nil, err
				}
				if req.Call.Op != cluster.OpCapture && req.Call.Op != cluster.OpReadRun {
					return s.transport(ctx, body)
				}
				reads++
				if !c.olderNode {
					change(uint64(order[reads] + 1))
					return s.transport(ctx, body)
				}
				if reads == 4 {
					change(1)
				}
				return s.asOlderNode(&req)
			}, Options{})
			require.NoError(t, err)
			require.Greater(t, reads, 2*changeTries)

			// The packs are compared, because a restored store would hide purged text in them.
			var got []ring.Stored
			require.NoError(t, repo.eachEntry(ctx, res.Manifest, func(e *entry) {
				for _, r := range e.Runs {
					msgs, err := (&packReader{Repository: repo}).run(ctx, r)
					require.NoError(t, err)
					got = append(got, msgs...)
				}
			}))
			want := s.wholeChat()
			require.Equal(t, len(want), len(got))
			for i, m := range want {
				require.True(t, bytes.Equal(m.JSON, got[i].JSON), "message %d", m.Seq)
				if m.Version != 0 {
					require.Equal(t, m.SlotInfo, got[i].SlotInfo)
				}
			}
			_, err = repo.Verify(ctx, "", nil)
			require.NoError(t, err)
		})
	}
}
