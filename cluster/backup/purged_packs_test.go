package backup

import (
	"bytes"
	"context"
	"encoding/gob"
	"os"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// holds reports whether any object of the repository has this text.
func (r *Repository) holds(t *testing.T, text string) bool {
	decoder, err := zstd.NewReader(nil)
	require.NoError(t, err)
	defer decoder.Close()
	for _, path := range r.files(t) {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		plain, _ := decoder.DecodeAll(data, nil) // a manifest is not compressed
		if bytes.Contains(plain, []byte(text)) {
			return true
		}
	}
	return false
}

func TestPurgedTextGoesWithTheLastEarlierBackup(t *testing.T) {
	suite.Sequential(t)
	s := startStore(t, t.TempDir(), shard.Options{})
	keepOne := Options{Keep: Retention{Count: 1}}
	purgeChat := func(id string) { s.submit(state.EncodePurge(nil, []byte(id))) }
	purgeMessage := func(id string) {
		var v state.View
		require.Equal(t, state.CodeOK, s.node.Read([]byte(id), &v))
		s.submit(state.EncodePurgeMessages(nil, []byte(id), v.Ext.Born, [16]byte{}, []ring.Range{{From: 1, To: 1}}))
	}
	// addNeighbors keeps more than half of the chat's next pack in use.
	addNeighbors := func(id, of string) {
		for range 4 {
			of = sameShard(of)
			s.add(of, "stays beside "+id)
		}
	}

	for id, purge := range map[string]func(string){"whole": purgeChat, "message": purgeMessage} {
		t.Run(id, func(t *testing.T) {
			repo, secret := newRepository(t), "secret of "+id
			s.add(id, secret)
			addNeighbors(id, id)
			s.backUp(repo, keepOne)
			// The chat moves on to a second pack, and leaves its text in the first.
			s.add(id, "more")
			require.EqualValues(t, 1, s.backUp(repo, keepOne).ReadContexts)
			require.True(t, repo.holds(t, secret))

			purge(id)
			s.backUp(repo, keepOne)
			require.False(t, repo.holds(t, secret))
			require.True(t, repo.holds(t, "stays beside "+id))
			require.Zero(t, s.backUp(repo, keepOne).ReadContexts, "a purge costs only once")
		})
	}

	t.Run("a purge during a backup", func(t *testing.T) {
		repo := newRepository(t)
		s.add("during", "secret of during")
		addNeighbors("during", "during")
		s.backUp(repo, keepOne)
		s.add("during", "more")
		_, err := repo.Backup(ctx, func(ctx context.Context, body []byte) ([]byte, error) {
			var req request
			require.NoError(t, gob.NewDecoder(bytes.NewReader(body)).Decode(&req))
			if req.Call.Op == cluster.OpCapture {
				purgeChat("during")
			}
			return s.transport(ctx, body)
		}, keepOne)
		require.NoError(t, err)
		s.backUp(repo, keepOne)
		require.False(t, repo.holds(t, "secret of during"))
	})
}
