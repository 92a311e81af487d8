package gateway

import (
	"context"
	"net/http"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/feature/core/coretest"
	"github.com/fastpaca/context-store/feature/family"
	"github.com/fastpaca/context-store/store/turn"
)

// writeRecorder is a store that accepts every write, and notes its URL.
type writeRecorder struct {
	state  turn.Window
	writes []string
}

func (s *writeRecorder) serve(r *http.Request) (int, string) {
	body := "{}"
	if r.Method == http.MethodPost {
		s.writes = append(s.writes, r.URL.RequestURI())
	} else {
		body = string(s.state.AppendTo(nil))
	}
	return http.StatusOK, body
}

func TestEveryWriteOfATurnNamesItsIncarnation(t *testing.T) {
	store := &writeRecorder{}
	store.state.Incarnation, store.state.UsedTokens = "7.3", 10
	x := &pendingTurn{store: coretest.Script(store.serve).Store(), id: "c", key: "k", Window: store.state}
	x.keeper = &keeper{turn: x, quit: func() {}, done: make(chan struct{})}
	close(x.keeper.done)
	require.NoError(t, x.keeper.write(context.Background(), []byte("A reply"), turn.Lease))
	require.NoError(t, x.commit([][]byte{[]byte(`{"role":"assistant","content":"A reply"}`)}, 100))
	const guard = "?if_incarnation=7.3"
	require.Equal(t, []string{"/v1/contexts/c/drafts/k" + guard, "/v1/contexts/c/messages" + guard, "/v1/contexts/c/usage" + guard}, store.writes)
}

func TestWritesToANewForkNameItsIncarnation(t *testing.T) {
	const path, guard = "/v1/contexts/c~fork-1000-00000000000a", "?if_incarnation=2000.5"
	for name, c := range map[string]struct {
		described string // the fork, after the copy that was created at second 2
		rejects   bool
		writes    []string
	}{
		"stored":   {`"incarnation":"2000.5","created_at":"1970-01-01T00:00:02Z"`, false, []string{"/messages" + guard, "/usage" + guard}},
		"rejected": {`"incarnation":"2000.5","created_at":"1970-01-01T00:00:02Z"`, true, []string{"/messages" + guard, "/purge" + guard}},
		"replaced": {`"incarnation":"3000.9","created_at":"1970-01-01T00:00:03Z"`, false, nil},
		"older":    {`"created_at":"1970-01-01T00:00:02Z"`, false, []string{"/messages", "/usage"}},
	} {
		var writes []string
		store := coretest.Script(func(r *http.Request) (int, string) {
			below, isFork := strings.CutPrefix(r.URL.RequestURI(), path)
			switch {
			case !isFork && r.Method == http.MethodPost:
				return 201, `{"last_seq":0,"created_at":"1970-01-01T00:00:02Z"}`
			case !isFork:
				return 200, `{"id":"c","last_seq":0,"created_at":"1970-01-01T00:00:01Z"}`
			case r.Method == http.MethodGet:
				return 200, `{"id":"fork","last_seq":0,` + c.described + "}"
			}
			writes = append(writes, below)
			if c.rejects && strings.HasPrefix(below, "/messages") {
				return 404, `{"error":"context_not_found","message":"purged"}`
			}
			return 200, "{}"
		}).Store()
		x := &pendingTurn{store: store, id: "c", fork: "c~fork-1000-00000000000a", forks: forksIn(t, store)}
		x.Incarnation, x.UsedTokens = "1000.1", 10
		err := x.commit([][]byte{[]byte(`{"role":"assistant","content":"A reply"}`)}, 100)
		require.Equal(t, c.writes, writes, name)
		require.Equal(t, name == "stored" || name == "older", err == nil, "%s: %v", name, err)
	}
}

func TestForkOfAChangedSourceIsRejected(t *testing.T) {
	const fork = "chat~fork-1000-00000000000a"
	for live, want := range map[string]error{
		`{"seq":3,"content":"a"},{"seq":4,"content":"appended"}`: nil,
		`{"seq":4,"content":"appended"}`:                         errOvertaken,
	} {
		store := coretest.Script(func(r *http.Request) (int, string) {
			switch {
			case strings.HasSuffix(r.URL.Path, fork+"/messages"):
				return 200, `{"messages":[{"seq":1,"content":"a"}]}`
			case strings.HasSuffix(r.URL.Path, "/messages"):
				return 200, `{"messages":[` + live + `]}`
			}
			return 200, `{"id":"` + path.Base(r.URL.Path) + `","version":5,"last_seq":4,"created_at":"1970-01-01T00:00:01Z"}`
		}).Store()
		x := &pendingTurn{store: store, id: "chat", fork: fork, forks: forksIn(t, store)}
		x.Incarnation, x.Version = "1000.1", 4
		require.Equal(t, want, x.checkFork(t.Context(), &core.Info{}))
	}
}

func forksIn(t *testing.T, store core.Store) *family.Forks {
	forks := family.NewForks(true, nil)
	t.Cleanup(forks.Start(store))
	return forks
}
