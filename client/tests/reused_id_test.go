package tests

import (
	"testing"

	"github.com/fastpaca/context-store/client"
	"github.com/stretchr/testify/require"
)

// testReusedID purges a conversation after the check of its owner, and creates another with its id.
func (s store) testReusedID(t *testing.T) {
	ctx, ann := t.Context(), map[string]any{"user": "ann"}
	message := map[string]string{"id": "m", "role": "user", "content": "salary"}
	next := s.Conversation("reused")
	replace := func(owner map[string]any) {
		require.NoError(t, errorOf(next.Purge(ctx)))
		require.NoError(t, errorOf(next.Create(ctx, &client.Settings{Metadata: owner})))
	}
	created := s.Conversation(next.ID())
	require.NoError(t, errorOf(created.GetOrCreate(ctx, &client.Settings{Owner: ann})))
	found, err := s.Get(ctx, next.ID(), ann)
	require.NoError(t, err)

	// A purge that fails leaves the handle as it was.
	require.ErrorIs(t, errorOf(found.PurgeIf(ctx, 99)), client.ErrConflict)

	replace(map[string]any{"user": "bob"})
	before, err := next.Info(ctx)
	require.NoError(t, err)
	for _, chat := range []*client.Conversation{created, found} {
		require.ErrorIs(t, errorOf(chat.Append(ctx, message, nil)), client.ErrNotFound)
		require.ErrorIs(t, errorOf(chat.Append(ctx, message, &client.WriteOptions{Create: &client.Settings{}})), client.ErrNotFound)
		require.ErrorIs(t, errorOf(chat.Upsert(ctx, message, nil)), client.ErrNotFound)
		require.ErrorIs(t, errorOf(chat.Compact(ctx, message, nil)), client.ErrNotFound)
		require.ErrorIs(t, errorOf(chat.PatchMetadata(ctx, map[string]any{"title": "salary"}, nil)), client.ErrNotFound)
		draft := chat.Draft(ctx, "reply")
		require.NoError(t, errorOf(draft.WriteString("salary")))
		require.ErrorIs(t, errorOf(draft.Save(ctx, nil)), client.ErrNotFound)
		state, err := next.DraftState(ctx, "reply")
		require.NoError(t, err)
		require.False(t, state.Open)
	}
	after, err := next.Info(ctx)
	require.NoError(t, err)
	require.Equal(t, before, after)

	// A new conversation of the same user, or of nobody, is written.
	for _, owner := range []map[string]any{ann, {}} {
		replace(owner)
		require.NoError(t, errorOf(found.Append(ctx, message, nil)))
	}
	// So is one that the handle has created for another user.
	require.NoError(t, errorOf(next.Purge(ctx)))
	require.NoError(t, errorOf(found.Create(ctx, &client.Settings{Owner: map[string]any{"user": "bob"}})))
	require.NoError(t, errorOf(found.Append(ctx, message, nil)))
}
