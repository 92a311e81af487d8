package tests

import (
	"reflect"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/client"
	"github.com/stretchr/testify/require"
)

// acceptsOwner reports whether an argument of this type can name an owner.
func acceptsOwner(argument reflect.Type) bool {
	if argument.Kind() == reflect.Pointer {
		argument = argument.Elem()
	}
	if argument.Kind() != reflect.Struct {
		return argument == reflect.TypeFor[map[string]any]()
	}
	_, hasOwner := argument.FieldByName("Owner")
	_, hasSettings := argument.FieldByName("Create")
	return hasOwner || hasSettings
}

// testAnotherOwner calls each method that accepts an owner on the conversation of another user.
func (s store) testAnotherOwner(t *testing.T) {
	ctx, chat := t.Context(), s.Conversation("of-u7")
	message := map[string]string{"id": "m", "role": "user", "content": "salary"}
	require.NoError(t, errorOf(chat.Append(ctx, message, &client.WriteOptions{Create: &client.Settings{Metadata: client.Owner{"user": "u7"}}})))
	before, err := chat.Info(ctx)
	require.NoError(t, err)

	other := map[string]any{"user": "u8"}
	settings := &client.Settings{Owner: other}
	write := &client.WriteOptions{Create: settings}
	_, _, turnErr := chat.Turn(ctx, message, write, nil)
	failures := map[string]error{
		"Put":           errorOf(chat.Put(ctx, settings)),
		"Append":        errorOf(chat.Append(ctx, message, write)),
		"Turn":          turnErr,
		"PutMessage":    errorOf(chat.PutMessage(ctx, "m", message, write)),
		"Upsert":        errorOf(chat.Upsert(ctx, message, write)),
		"Rewrite":       errorOf(chat.Rewrite(ctx, client.Ref{Seq: 1}, nil, write)),
		"RemoveMessage": errorOf(chat.RemoveMessage(ctx, client.Ref{Seq: 1}, write)),
		"Compact":       errorOf(chat.Compact(ctx, message, write)),
		"Summarize":     errorOf(chat.Summarize(ctx, client.Summary{ThroughSeq: 1, Messages: message}, write)),
	}
	for name, err := range failures {
		require.ErrorContains(t, err, "use a client from ForOwner", name)
	}
	require.ErrorIs(t, errorOf(s.Get(ctx, chat.ID(), other)), client.ErrNotFound)
	require.ErrorIs(t, errorOf(chat.GetOrCreate(ctx, settings)), client.ErrNotFound)
	require.ErrorIs(t, errorOf(chat.Create(ctx, settings)), client.ErrExists)
	after, err := chat.Info(ctx)
	require.NoError(t, err)
	require.Equal(t, before, after)

	// The first three fail above, and testOwner has the filters.
	elsewhere := strings.Fields(`Get GetOrCreate Create Conversations ConversationsPage Search Feed CreateToken
		PurgeConversations PreviewPurge PreviewWholePurge`)
	for _, receiver := range []any{s.Client, chat, &client.Draft{}} {
		for method := range reflect.TypeOf(receiver).Methods() {
			for argument := range method.Type.Ins() {
				if acceptsOwner(argument) && failures[method.Name] == nil {
					require.Contains(t, elsewhere, method.Name, "add a row for it")
				}
			}
		}
	}
}
