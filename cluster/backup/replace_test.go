package backup

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

func TestReplaceKeepsTheLiveContext(t *testing.T) {
	suite.Sequential(t)
	s, repo := startStore(t, t.TempDir(), shard.Options{}), newRepository(t)
	s.add("chat", "backed up")
	m := s.backUp(repo, Options{}).Manifest
	// replace calls before with each request. Its error fails the request.
	replace := func(before func(*request) error) error {
		_, _, err := repo.RestoreContext(ctx, m, func(ctx context.Context, body []byte) ([]byte, error) {
			var req request
			require.NoError(t, gob.NewDecoder(bytes.NewReader(body)).Decode(&req))
			if err := before(&req); err != nil {
				return nil, err
			}
			return s.transport(ctx, body)
		}, ContextOptions{ID: "chat", Replace: true})
		return err
	}

	t.Run("a failure at any step leaves the context or its whole replacement", func(t *testing.T) {
		for failAt, failed := 1, true; failed; failAt++ {
			s.add("chat", "live")
			sent := 0
			failed = replace(func(*request) error {
				sent++
				if sent >= failAt {
					return errors.New("the network is gone")
				}
				return nil
			}) != nil
			if !slices.Contains([]string{"backed up,live", "backed up"}, s.texts("chat")) {
				require.Equal(t, "backed up", s.texts(stagingID("chat")), "request %d", failAt)
			}
			require.NoError(t, replace(func(*request) error { return nil }))
			require.Equal(t, "backed up", s.texts("chat"))
			require.Equal(t, "not_found", s.texts(stagingID("chat")))
		}
	})
	t.Run("a replacement that the store rejects", func(t *testing.T) {
		s.add("chat", "live")
		require.Error(t, replace(func(req *request) error {
			if req.Op == opRun {
				return ErrRequest
			}
			return nil
		}))
		require.Equal(t, "backed up,live", s.texts("chat"))
		require.Equal(t, "not_found", s.texts(stagingID("chat")))
	})
	for name, step := range map[string]op{"during the staging": opFinish, "just before the purge": opPurge} {
		t.Run("another user takes the id "+name, func(t *testing.T) {
			s.add("chat", "live")
			taken := false
			require.ErrorContains(t, replace(func(req *request) error {
				if req.Op == step && !taken {
					taken = true
					s.submit(state.EncodePurge(nil, []byte("chat")))
					s.add("chat", "of another user")
				}
				return nil
			}), "another client changed")
			require.Equal(t, "of another user", s.texts("chat"))
		})
	}
}
