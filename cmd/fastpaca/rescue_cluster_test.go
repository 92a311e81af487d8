package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRescueOfARunningCluster(t *testing.T) {
	sent := make(chan string, 1)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sent <- string(body)
		_, _ = io.WriteString(w, `{"down":["b","c"],"standby":true,"groups":[
			{"group":1,"replica":"voter"},{"group":2,"replica":"none"},{"group":3,"replica":"none"},{"group":4,"replica":"stopped"}]}`)
	}))
	defer s.Close()

	code, said := command("rescue", "--cluster", "--addr", s.URL)
	require.Zero(t, code, said)
	require.JSONEq(t, `{"confirm":false}`, <-sent)
	require.Contains(t, said, "2 shards have no replica left, and start empty: 2 3\n")
	require.Contains(t, said, standbyAfterRescue)
	require.Contains(t, said, "add: --yes --lost b --lost c\n")

	code, said = command("rescue", "--cluster", "--addr", s.URL, "--yes", "--lost", "b", "--lost", "c")
	require.Equal(t, 1, code, "a shard stays down: %s", said)
	require.JSONEq(t, `{"confirm":true,"lost":["b","c"]}`, <-sent)

	for _, args := range [][]string{{"rescue"}, {"rescue", "--cluster", t.TempDir()}, {"rescue", "--yes", "--lost", "b", t.TempDir()}} {
		code, said = command(args...)
		require.Equal(t, 2, code, said)
	}
}

func TestRescueNamesTheNextStep(t *testing.T) {
	rescue := func(report string, flags ...string) (int, string) {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, report)
		}))
		defer s.Close()
		return command(append([]string{"rescue", "--cluster", "--addr", s.URL}, flags...)...)
	}

	_, said := rescue(`{"down":[],"groups":[{"group":4,"from":"a","replica":"voter"}]}`)
	require.Contains(t, said, "nothing was changed; to start the rescue, add: --yes\n")
	require.NotContains(t, said, "stop")

	const behind = `{"down":[],"groups":[{"group":4,"from":"b","replica":"stopped"}]}`
	_, said = rescue(behind)
	require.Contains(t, said, "wipe no disk: b may have acknowledged writes")
	require.Contains(t, said, "docs/recovery.md#the-newest-replica-has-stopped")
	require.NotContains(t, said, "--yes", "which would rescue nothing")

	code, said := rescue(behind, "--yes")
	require.Equal(t, 1, code)
	require.Contains(t, said, "wipe no disk: b may")

	_, said = rescue(`{"down":["b"],"groups":[{"group":4,"from":"c","replica":"stopped"},{"group":5,"from":"c","replica":"stopped"}]}`)
	require.Contains(t, said, "wipe no disk: c may")
	require.NotContains(t, said, "--yes", "which would only remove b")
}
