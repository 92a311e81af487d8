package store

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/edit"
	"github.com/fastpaca/context-store/store/storetest"
	"github.com/fastpaca/context-store/window"
)

// newOp returns an Op for the context "chat" of an empty store.
func newOp(t *testing.T) *Op {
	op := New(Config{Node: storetest.Node(t), Counter: storetest.Counter(t)}).NewOp()
	op.ID = []byte("chat")
	return &op
}

func say(text string) Write {
	return Write{Body: fmt.Appendf(nil, `{"message":{"role":"user","content":%q}}`, text), Create: true}
}

func TestErrorsAreValues(t *testing.T) {
	op := newOp(t)
	require.ErrorIs(t, op.Read(), ErrNotFound)
	result, err := op.Append(say("A question of several tokens."))
	require.NoError(t, err)
	require.EqualValues(t, 1, result.FirstSeq)

	_, err = op.Append(Write{Body: []byte(`{"if_version":7,"message":{"role":"user","content":"late"}}`)})
	require.ErrorIs(t, err, ErrConflict)
	require.Equal(t, &VersionError{Field: "version", Want: 7, Have: 1}, err)

	_, err = op.DeleteMessage("unknown", 0, nil, nil, body.MetadataGuard{})
	require.ErrorIs(t, err, ErrMessageNotFound)

	require.NoError(t, op.Read())
	err = op.BuildWindow(&window.Request{Budget: 1})
	require.ErrorIs(t, err, ErrBudgetTooSmall)
	needed := err.(*Error).Details[0].Value.(uint64)
	require.NoError(t, op.BuildWindow(&window.Request{Budget: needed}))
}

// TestGuardOutlastsTheContext: no write of a guarded operation reaches the next context with its id.
func TestGuardOutlastsTheContext(t *testing.T) {
	op := newOp(t)
	_, err := op.Append(say("first owner"))
	require.NoError(t, err)
	require.NoError(t, op.Guard(func(*state.View) error { return nil }))

	other := op.store.NewOp()
	other.ID = op.ID
	_, err = other.Purge(Purge{})
	require.NoError(t, err)
	_, err = other.Append(say("second owner"))
	require.NoError(t, err)

	_, err = op.Append(say("late reply"))
	require.ErrorIs(t, err, ErrUnavailable)
	require.NoError(t, other.Read())
	require.EqualValues(t, 1, other.View.Last)
}

// TestFindInParts has requests that are late from the start read the ids of a long history. Each
// goes on where the one before ended.
func TestFindInParts(t *testing.T) {
	op := newOp(t)
	const batches, size = 11, 900
	for b := range batches {
		var list []string
		for i := range size {
			list = append(list, fmt.Sprintf(`{"id":"m%d","role":"user","content":"x"}`, b*size+i+1))
		}
		_, err := op.Append(Write{Body: []byte(`{"messages":[` + strings.Join(list, ",") + `]}`), Create: true})
		require.NoError(t, err)
	}
	for _, through := range []uint64{edit.FollowRun, 2 * edit.FollowRun, batches * size} {
		f, err := op.OpenFinder()
		require.NoError(t, err)
		f.until = time.Time{}
		seq, err := f.Find("m3")
		require.Equal(t, through, f.finder.Index.Through())
		if through == batches*size {
			require.NoError(t, err)
			require.EqualValues(t, 3, seq)
		} else {
			require.ErrorIs(t, err, ErrUnavailable)
		}
		f.Close()
	}
}

// A few large messages take as long to read as thousands of small ones.
func TestFindStopsAfterLargeMessages(t *testing.T) {
	large := []byte(`{"seq":1,"content":"` + strings.Repeat("a", edit.FollowBytes) + `"}`)
	op := newOp(t)
	for range 3 {
		_, err := op.Append(say("x"))
		require.NoError(t, err)
	}
	f, err := op.OpenFinder()
	require.NoError(t, err)
	defer f.Close()
	f.until = time.Time{}
	f.finder.Forward = func(uint64) ([]byte, bool) { return large, true }
	for through := range uint64(2) {
		_, err = f.Find("missing")
		require.ErrorIs(t, err, ErrUnavailable)
		require.Equal(t, through+1, f.finder.Index.Through())
	}
	_, err = f.Find("missing")
	require.NoError(t, err)
}

func TestPartOfAPage(t *testing.T) {
	for _, older := range []string{"2 AQABAAAA\n{},{}", "0 -\n", `{"error":"invalid_query","message":"x"}`, "", "\x01"} {
		_, served := readPart([]byte(older))
		require.Zero(t, served.Len(), "%q", older)
	}
	page := state.ListPage{
		Items: []state.ListItem{{Key: state.ListKey{Ms: 5, Place: 7 << 32}, JSON: []byte(`{"id":"a"}`)}, {Key: state.ListKey{ID: []byte("b")}, JSON: []byte(`{"id":"b"}`)}},
		More:  true, Through: state.ListKey{ID: []byte("through")},
	}
	part, err := AnswerPage(nil, state.AllShards(), nil, func(shards state.ShardSet, _ state.Witnesses) (state.ListPage, state.ShardSet, state.Code) {
		return page, shards, state.CodeOK
	})
	require.NoError(t, err)
	got, served := readPart(part)
	require.Equal(t, state.AllShards(), served)
	require.Equal(t, page, got)
	for n := range part {
		_, served := readPart(part[:n])
		require.Zero(t, served.Len())
	}
}
