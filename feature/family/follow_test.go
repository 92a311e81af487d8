package family

import (
	"net/http"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core/coretest"
)

// TestInterruptedChangeIsRepeated: a change fails while a fork is out of reach, so the server
// leaves its context alone. The repetition also reaches a fork that is made meanwhile.
func TestInterruptedChangeIsRepeated(t *testing.T) {
	const first, late = "chat~fork-1000-00000000000a", "chat~fork-1000-00000000000b"
	listed, reachable := `{"id":"`+first+`"},{"id":"chat~fork-999-00000000000c"}`, false
	var deleted []string
	forks := NewForks(true, nil)
	forks.store = coretest.Script(func(r *http.Request) (int, string) {
		switch {
		case r.URL.Path == "/v1/contexts":
			return 200, `{"contexts":[` + listed + `]}`
		case r.Method == "GET":
			return 200, `{"id":"chat","last_seq":2,"created_at":"1970-01-01T00:00:01Z"}`
		case !reachable:
			return 503, `{"error":"unavailable","message":"no leader"}`
		}
		deleted = append(deleted, path.Base(r.URL.Path))
		return 204, ""
	}).Store()
	change := feature.Change{Kind: feature.DeleteContext, Context: "chat"}
	_, err := forks.Begin(change)
	require.ErrorContains(t, err, "send it again")
	require.True(t, feature.AsError(err).Temporary())

	reachable = true
	finish, err := forks.Begin(change)
	require.NoError(t, err)
	listed += `,{"id":"` + late + `"}`
	require.NoError(t, finish())
	require.Equal(t, []string{first, late}, deleted)

	finish, err = forks.Begin(feature.Change{Kind: feature.DeleteContext, Context: first, Prefix: "chat~"})
	require.NoError(t, err)
	require.Nil(t, finish, "the prefix does not cover the root")
}

// TestSearchForForksDelaysOneChange: without an upstream, a list that waits for another shard holds
// up the first change for a short time, and later ones not at all. Its result still counts.
func TestSearchForForksDelaysOneChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shardIsBack := make(chan struct{})
		forks := NewForks(false, nil)
		stop := forks.Start(coretest.Script(func(*http.Request) (int, string) {
			<-shardIsBack
			return 200, `{"contexts":[{"id":"chat~fork-1000-00000000000a"}]}`
		}).Store())
		defer stop()

		began := time.Now()
		require.False(t, forks.mayHaveFamily("chat", ""))
		require.False(t, forks.mayHaveFamily("other", ""))
		require.Equal(t, firstLookWait, time.Since(began))

		close(shardIsBack)
		synctest.Wait()
		require.True(t, forks.mayHaveFamily("chat", ""))
	})
}
