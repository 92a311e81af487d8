package tests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/stretchr/testify/require"
)

// testKillNine kills nodes while a program appends, writes a draft and follows. The program has no
// code for that: nothing may be lost, doubled or out of order.
func (s store) testKillNine(t *testing.T) {
	const writes, kills = 150, 3
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	chat := s.Conversation("kill")
	_, err := chat.Put(ctx, &client.Settings{Metadata: map[string]string{"kill": "1"}})
	require.NoError(t, err)

	var group sync.WaitGroup
	defer group.Wait()
	var followed []string
	page, pieces, ended := "", 0, false // page is the draft as a page shows it
	var shown atomic.Int64              // its length
	group.Go(func() {
		for e, err := range chat.Events(ctx, &client.EventsOptions{After: new(int64), Drafts: true}) {
			if err != nil {
				t.Errorf("events: %v", err)
				return
			}
			if e.Type == client.EventMessage {
				followed = append(followed, fmt.Sprint(e.Seq, " ", e.Message.Text()))
			}
			if e.Type == client.EventDraft {
				page, pieces = page[:e.Offset]+e.Text, pieces+1
				shown.Store(int64(len(page)))
			}
			ended = e.Type == client.EventTombstoned
		}
	})
	var newest int64
	group.Go(func() {
		for e, err := range s.Feed(ctx, &client.FeedOptions{Metadata: map[string]string{"kill": "1"}, Cursor: "0"}) {
			if err != nil {
				t.Errorf("feed: %v", err)
				return
			}
			if e.Info != nil {
				newest = max(newest, e.Info.LastSeq)
			}
			if e.Type == client.FeedDeleted {
				return
			}
		}
	})

	var want []string
	draft := chat.Draft(ctx, "answer")
	caughtUp := func() bool { return shown.Load() == int64(len(draft.Text())) }
	running := make(chan bool, 1) // all nodes run
	running <- true
	for i := range writes {
		if i%(writes/kills) == writes/kills/2 {
			<-running
			require.Eventually(t, caughtUp, time.Minute, time.Millisecond)
			victim := i / (writes / kills) % len(s.URLs)
			group.Go(func() { // in the middle of the next appends
				s.Kill(victim)
				if err := s.Start(nil, victim); err != nil {
					t.Error(err)
				}
				running <- true
			})
		}
		text := fmt.Sprintf("message %d", i)
		_, err := draft.WriteString(text + " ")
		require.NoError(t, err)
		written, err := chat.Append(ctx, client.User(text), nil)
		require.NoError(t, err)
		want = append(want, fmt.Sprint(written.Seq, " ", text))
	}
	require.Eventually(t, caughtUp, time.Minute, time.Millisecond)
	answer := draft.Text()
	for range 2 { // the page sends its request again
		written, err := draft.Save(ctx, nil)
		require.NoError(t, err)
		require.EqualValues(t, writes+1, written.Seq)
	}
	want = append(want, fmt.Sprint(writes+1, " ", answer))
	require.NoError(t, chat.Delete(ctx))
	group.Wait()
	require.Equal(t, want, followed)
	require.True(t, ended)
	require.True(t, strings.HasPrefix(answer, page), "%q", page)
	require.Greater(t, pieces, kills)
	require.EqualValues(t, writes+1, newest)
	var stored []string
	for m, err := range chat.Messages(ctx, nil) {
		require.NoError(t, err)
		stored = append(stored, fmt.Sprint(m.Seq, " ", m.Text()))
	}
	require.Equal(t, want, stored)
}

// testDraft shows an answer to a page while it is written, and stops it from there.
func (s store) testDraft(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	chat := s.Conversation("draft")
	_, err := chat.Put(ctx, nil)
	require.NoError(t, err)
	draft := chat.Draft(ctx, "a 1/2")
	// Models send pieces that are cut in the middle of a character.
	for _, piece := range []string{"In ", "stock: \xf0\x9f", "\x98\x80", " 1\xff7 "} {
		_, err = draft.WriteString(piece)
		require.NoError(t, err)
	}
	const text = "In stock: 😀 1\ufffd7 "
	require.Equal(t, text, draft.Text())
	page, types := "", []client.EventType(nil)
	for e, err := range chat.Events(ctx, &client.EventsOptions{Drafts: true}) {
		require.NoError(t, err)
		if e.Type == client.EventDraft && e.Ended == "" {
			require.Equal(t, "a 1/2", e.Key)
			if page = page[:e.Offset] + e.Text; page == text {
				require.NoError(t, chat.StopDraft(ctx, e.Key))
			}
		}
		if e.Ended != "" {
			require.Equal(t, "stopped", e.Ended)
			<-draft.Stopped()
			_, err = draft.WriteString("more")
			require.ErrorIs(t, err, client.ErrDraftEnded)
			_, err = draft.Save(ctx, client.Assistant(text))
			require.NoError(t, err)
		}
		if types = append(types, e.Type); e.Type == client.EventMessage {
			require.Equal(t, text, e.Message.Text())
			require.Equal(t, "a 1/2", e.Draft)
			break
		}
	}
	require.Equal(t, client.EventMessage, types[len(types)-1])
	_, err = draft.WriteString("late")
	require.Error(t, err)
}

// testEvents resumes at each event of a history with batches, edits and compactions.
func (s store) testEvents(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	chat := s.Conversation("events")
	_, err := chat.Put(ctx, nil)
	require.NoError(t, err)
	write := func(_ *client.Written, err error) {
		t.Helper()
		require.NoError(t, err)
	}
	write(chat.Append(ctx, []client.Message{client.User("1"), client.User("2"), client.User("3")}, nil))
	write(chat.PutMessage(ctx, "x", client.User("4"), nil))
	write(chat.PutMessage(ctx, "x", client.User("5"), nil))
	write(chat.Rewrite(ctx, client.Ref{Seq: 3}, []client.Message{client.User("6"), client.User("7")}, nil))
	write(chat.Compact(ctx, client.System("sum"), nil))
	write(chat.Append(ctx, client.User("8"), nil))
	require.NoError(t, chat.Delete(ctx))

	read := func(opts client.EventsOptions) (out []string, cursors []string) {
		for e, err := range chat.Events(ctx, &opts) {
			require.NoError(t, err)
			text := ""
			if e.Message != nil {
				text = e.Message.Text()
			}
			out = append(out, fmt.Sprint(e.Type, " ", e.Version, " ", e.Seq, text, e.Removed, e.Placed, e.Range))
			cursors = append(cursors, e.Cursor)
		}
		return out, cursors
	}
	whole, cursors := read(client.EventsOptions{After: new(int64)})
	require.Greater(t, len(whole), 16)
	require.Contains(t, whole[0], "message 1 11")
	require.Contains(t, whole[len(whole)-1], "tombstoned")
	for i, cursor := range cursors[:len(cursors)-1] {
		rest, _ := read(client.EventsOptions{Cursor: cursor})
		require.Equal(t, whole[i+1:], rest, "behind %s, %s", whole[i], cursor)
	}
	fromBrowser, _ := read(client.EventsOptions{Cursor: "1:2"}) // a Last-Event-ID of EventSource
	require.Equal(t, whole[2:], fromBrowser)
	bare, _ := read(client.EventsOptions{After: new(int64), WithoutMessages: true})
	require.Len(t, bare, len(whole))
	_, err = chat.Purge(ctx)
	require.NoError(t, err)
	for _, err := range chat.Events(ctx, nil) {
		require.ErrorIs(t, err, client.ErrNotFound)
	}
	cancel()
	for _, err := range chat.Events(ctx, nil) {
		require.True(t, errors.Is(err, context.Canceled), err)
	}
}

// testEventsFromDisk follows from the beginning of a history whose older messages are no longer in
// memory.
func (s store) testEventsFromDisk(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	chat := s.Conversation("long")
	// The policy budget keeps many messages before its window in memory.
	_, err := chat.Put(ctx, &client.Settings{TokenBudget: 8000, Policy: client.Policy{Strategy: "last_n"}})
	require.NoError(t, err)
	const count = 300
	for range count / 100 {
		_, err := chat.Append(ctx, slices.Repeat([]client.Message{client.User(strings.Repeat("x", 20_000))}, 100), nil)
		require.NoError(t, err)
	}
	require.NoError(t, chat.Delete(ctx))
	for fromDisk := 0; fromDisk == 0; time.Sleep(100 * time.Millisecond) {
		next := int64(1)
		for e, err := range chat.Events(ctx, &client.EventsOptions{After: new(int64)}) {
			require.NoError(t, err)
			if e.Type == client.EventMessage {
				require.Equal(t, next, e.Seq)
				require.Equal(t, next, e.Message.Seq)
				next++
				if e.Version == 0 {
					fromDisk++
				}
			}
		}
		require.EqualValues(t, count+1, next)
	}
}
