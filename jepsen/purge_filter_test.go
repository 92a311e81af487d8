package jepsen

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// TestPurgeByFilter erases a user while a node is down. The receipt waits for that node and
// survives a restart of all nodes. Once it is done, no file has the user's text or name.
func TestPurgeByFilter(t *testing.T) {
	suite.Need(t, suite.E2E)
	const user, secret, chats = "alice@example.com", "my secret is", 100
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	c := newCluster(t, 3)
	c.start()
	through := func(n *node) *client.Client { return &client.Client{Addr: n.url("")} }
	store := through(c.nodes[0])
	write := func(id, user, text string) {
		_, err := store.Conversation(id).Append(ctx, client.User(text), &client.WriteOptions{
			Create: &client.Settings{Metadata: map[string]string{"user": user}},
		})
		require.NoError(t, err)
	}
	for i := range chats {
		write(fmt.Sprint("chat-", i), user, secret)
	}
	write("other", "bob", "the weather is")
	c.until("the text is on n3", func() bool { return len(dirsWith(t, c.nodes[2].dir, secret)) > 0 })

	c.nodes[2].proc.Kill()
	receipt, err := store.PurgeConversations(ctx, client.PurgeFilter{Metadata: map[string]string{"user": user}})
	require.NoError(t, err)
	require.EqualValues(t, chats, receipt.Count)
	read := func(n *node) *client.PurgeReceipt {
		got, err := through(n).PurgeReceipt(ctx, receipt.ID)
		require.NoError(t, err)
		require.Equal(t, []any{receipt.Count, receipt.PurgedAt}, []any{got.Count, got.PurgedAt})
		return got
	}
	c.until("only n3 is left", func() bool { return slices.Equal(read(c.nodes[1]).LeftOn, []string{"n3"}) })
	require.Nil(t, read(c.nodes[0]).DoneAt)

	c.nodes[0].proc.Kill()
	c.nodes[1].proc.Kill()
	c.start()
	c.until("the receipt is done", func() bool { return read(c.nodes[2]).DoneAt != nil })
	for _, n := range c.nodes {
		require.Equal(t, read(c.nodes[2]), read(n))
		require.Empty(t, dirsWith(t, n.dir, secret))
		require.Empty(t, dirsWith(t, n.dir, user))
	}
	page, err := store.ConversationsPage(ctx, &client.ListOptions{Order: "id"})
	require.NoError(t, err)
	require.Len(t, page.Conversations, 1)
}
