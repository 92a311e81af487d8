package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
)

// purgeWith runs the command against a server that gives the
// responses in order. Each of sent is the body of a request and its idempotency key.
func purgeWith(responses []string, args ...string) (status int, output string, sent [][2]string) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sent = append(sent, [2]string{string(body), r.Header.Get("Idempotency-Key")})
		if len(sent) > len(responses) {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		response := responses[len(sent)-1]
		if strings.Contains(response, "raft_timeout") {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, response)
	}))
	var out bytes.Buffer
	status = cmdline.Run(cmdline.Root(&out, &out, Commands()...), append([]string{"purge", "--addr", server.URL}, args...))
	server.Close()
	return status, out.String(), sent
}

func TestPurgeByAgeKeepsItsCutoff(t *testing.T) {
	const (
		step    = `{"error":"raft_timeout","message":"incomplete","purged":1000}`
		failure = `{"error":"raft_timeout","message":"incomplete","purged":0}`
		receipt = `{"id":"purge_x","count":2500,"purged_at":"2026-01-24T12:00:15.120Z"}`
	)
	began := time.Now()
	status, output, sent := purgeWith([]string{step, failure, step, receipt}, "--older-than", "365d")
	require.Zero(t, status, output)
	require.Contains(t, output, "purged 1000 so far\npurged 2000 so far\nreceipt: purge_x\npurged:  2500\n")
	require.Equal(t, [][2]string{sent[0], sent[0], sent[0], sent[0]}, sent)
	var body map[string]time.Time
	require.NoError(t, json.Unmarshal([]byte(sent[0][0]), &body))
	require.Len(t, body, 1)
	require.WithinRange(t, body["updated_before"].Add(365*24*time.Hour), began, time.Now())
}

func TestPurgeRejectsDoubtfulAges(t *testing.T) {
	for _, args := range [][]string{
		{""}, {"0"}, {"0d"}, {"-1d"}, {"365"}, {"12m"}, {"12M"}, {"1y"}, {"99999d"}, {"1d", "--older-than=2d"}, {"1d", "--receipt=purge_x"}, {"1d", "--metadata", ""},
	} {
		status, _, sent := purgeWith(nil, append([]string{"--metadata", "user=u7", "--older-than"}, args...)...)
		require.NotZero(t, status, args)
		require.Empty(t, sent, args)
	}
}

func TestPurgeSpellsMisreadAges(t *testing.T) {
	for age, advice := range map[string]string{
		"6m15d": "195d for 6 months and 15 days, or 15d6m", "6 m15 D": "195d", "6m2h15d": "195d", "1.5m1d": "46d",
		"1.095d": "1095d for whole days, or 26.28h", "1.000 D": "1000d", "3.650d12h": "3650d",
	} {
		require.ErrorContains(t, setCutoff(new(time.Time))(age), advice)
	}
	for _, age := range []string{"15d6m", "1h30m", "1m30s", "5ms1d", "1.5d", "365.25d", "365.2425d", "1.095h"} {
		require.NoError(t, setCutoff(new(time.Time))(age))
	}
}

func TestListOfExceptionsIsNotOneValue(t *testing.T) {
	var filter client.PurgeFilter
	require.ErrorContains(t, addException(&filter)("pinned=true,hold=x"), "repeat the flag")
	require.NoError(t, addException(&filter)("hold=Smith, Jones"))
	require.Equal(t, map[string][]string{"hold": {"Smith, Jones"}}, filter.ExceptMetadata)
}
