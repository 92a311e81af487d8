package transfer

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard"
)

// nextMillisecond gives the next write a later time than all before it.
func nextMillisecond() { time.Sleep(2 * time.Millisecond) }

func TestImportUndoesNothingNewer(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	const summary = `POST /summaries {"through_seq":2,"messages":[{"role":"user","content":"Summary."}]}`
	cases := map[string]struct{ before, after string }{
		"transfer":        {after: `PATCH /metadata {"metadata":{"user":"bob"}}`},
		"ended-link":      {after: `PATCH /metadata {"metadata":{"share":null}}`},
		"ended-ttl":       {`PUT  {"ttl_seconds":9999}`, `PUT  {"ttl_seconds":0}`},
		"deletion":        {after: "DELETE  "},
		"restore":         {"DELETE  ", "POST /restore "},
		"purged-summary":  {summary, "POST /summaries/purge "},
		"purged-message":  {summary, "POST /messages/purge?seq=1 "},
		"deleted-message": {"DELETE /messages?seq=4 ", "DELETE /messages?seq=3 "},
	}
	send := func(id, request string) {
		if parts := strings.SplitN(request, " ", 3); len(parts) == 3 {
			s.do(parts[0], contextPath(id)+parts[1], parts[2])
		}
	}
	for id, c := range cases {
		s.chat(id, `{"metadata":{"user":"ann","share":"s1"}}`, 2)
		send(id, `POST /messages {"message":{"role":"user","content":"More."}}`)
		send(id, c.before)
	}
	s.chat("erased", `{"metadata":{"user":"eve"}}`, 1)
	file := s.export()
	nextMillisecond()
	for id, c := range cases {
		send(id, c.after)
	}
	send("erased", "POST /purge ")
	want := s.export()

	code, said := s.importText(string(file))
	require.Zero(t, code, said)
	require.Contains(t, said, "left out 1 contexts that the store has purged")
	require.Contains(t, said, "kept the store's newer state of 8 contexts")
	require.Equal(t, string(want), string(s.export()))

	code, said = s.importText(string(file), "--context", "erased")
	require.Zero(t, code, said)
	require.Contains(t, s.do("GET", contextPath("erased"), ""), `"user":"eve"`)
}

func TestImportDeletesOnlyAnUnfinishedCopy(t *testing.T) {
	s, copied := openTestStore(t, shard.Options{}), openTestStore(t, shard.Options{})
	s.do("POST", contextPath("c")+"/messages?create=true", `{"message":{"role":"user","content":"Hi."}}`)
	active := string(s.export())
	s.do("DELETE", contextPath("c"), "")
	file := string(s.export())
	statusAfterImport := func(s *testStore) string {
		code, said := s.importText(file)
		require.Zero(t, code, said)
		return s.do("GET", contextPath("c"), "")
	}

	// This is what an import leaves if it ends just before the deletion.
	code, said := copied.importText(active)
	require.Zero(t, code, said)
	nextMillisecond()
	copied.do("PUT", contextPath("c"), `{}`)
	require.Contains(t, statusAfterImport(copied), `"status":"tombstoned"`)

	for _, store := range []*testStore{s, copied} {
		nextMillisecond()
		store.do("POST", contextPath("c")+"/restore", "")
		require.Contains(t, statusAfterImport(store), `"status":"active"`)
	}
}

func TestImportSkipsOnlyWhatWasErased(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	s.chat("aged", `{}`, 1)
	s.chat("opened", `{"metadata":{"user":"ann","title":"Socks"}}`, 1)
	file := string(s.export())

	other := openTestStore(t, shard.Options{})
	other.chat("reused", `{}`, 1)
	other.do("POST", contextPath("reused")+"/purge", "")
	nextMillisecond()
	other.do("PUT", contextPath("opened"), `{"metadata":{"user":"ann"}}`)
	cutoff := time.Now().UTC().Format(time.RFC3339Nano)
	nextMillisecond()
	s.do("POST", "/v1/purges", `{"prefix":"aged","updated_before":"`+cutoff+`"}`)
	s.do("GET", contextPath("aged")+"/erasure", "")
	code, said := s.importText(file)
	require.Zero(t, code, said)
	require.Contains(t, s.do("GET", contextPath("aged"), ""), `"status":"active"`)

	s.chat("reused", `{}`, 1)
	code, said = other.importText(string(s.export()))
	require.Zero(t, code, said)
	require.Contains(t, other.do("GET", contextPath("reused"), ""), `"status":"active"`)
	require.Contains(t, other.do("GET", contextPath("opened"), ""), `"title":"Socks"`)

	const table = "conversation_id,user_id,role,content\ntable,7,user,Hi.\n"
	for _, flags := range [][]string{{"--metadata", "user=ann"}, nil} {
		code, said = s.importText(table, flags...)
		require.Zero(t, code, said)
		require.Contains(t, s.do("GET", contextPath("table"), ""), `"user":"ann"`)
	}
}

func TestWhichReceiptStopsAnImport(t *testing.T) {
	const purgedAt = "2026-01-24T12:00:15.120Z"
	for name, c := range map[string]struct {
		there *contextEntry
		want  bool
	}{
		"no context":                      {nil, true},
		"an older one":                    {&contextEntry{CreatedAt: "2026-01-24T12:00:15.119Z", LastSeq: 4}, false},
		"one of that millisecond":         {&contextEntry{CreatedAt: purgedAt, LastSeq: 4}, false},
		"a blank one of that millisecond": {&contextEntry{CreatedAt: purgedAt}, true},
		"a new one":                       {&contextEntry{CreatedAt: "2026-01-24T12:00:15.121Z", LastSeq: 4}, true},
	} {
		target := target{m: &importer{}, entry: &contextEntry{}, foreign: true, purgedAt: purgedAt, there: c.there}
		require.Equal(t, c.want, target.wasErased(), name)
	}
}

func TestImportedUsersStayErased(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	for column, isUser := range map[string]bool{"user_id": true, "userId": true, "User ID": true, "USER": true, "account_id": false} {
		id := strings.ReplaceAll(column, " ", "-")
		table := "conversation_id," + column + ",role,content\n" + id + ",u7,user,My salary.\n"
		code, said := s.importText(table)
		require.Zero(t, code, said)
		info := s.do("GET", contextPath(id), "")
		require.Contains(t, info, `"`+column+`":"u7"`)
		require.Equal(t, isUser, strings.Contains(info, `"user":"u7"`), column)

		s.do("POST", contextPath(id)+"/purge", "")
		code, said = s.importText(table, "--budget", "32000")
		require.Zero(t, code, said)
		require.Empty(t, s.contents().configs)
	}
	code, said := s.importText("conversation_id,role,content\nundefined,user,Hi\n")
	require.Equal(t, 1, code)
	require.Contains(t, said, "looks like a missing value")
}

func TestRepeatedImportGivesNoAccessBack(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	const table = "conversation_id,user_id,role,content\nc,u7,user,Hi.\n"
	code, said := s.importText(table)
	require.Zero(t, code, said)
	s.do("PATCH", contextPath("c")+"/metadata", `{"metadata":{"user":null}}`)
	code, said = s.importText(table)
	require.Zero(t, code, said)
	require.NotContains(t, s.do("GET", contextPath("c"), ""), `"user":`)
}

func TestExportReplacesOnlyThatOfItsStore(t *testing.T) {
	s, other := openTestStore(t, shard.Options{}), openTestStore(t, shard.Options{})
	s.chat("c", `{}`, 1)
	name := filepath.Join(t.TempDir(), "nightly.ndjson")
	exportFile(t, s, name)
	want := readFile(t, name)
	nextMillisecond()
	for range 2 { // empty, and then with the same id
		var said bytes.Buffer
		require.Equal(t, 1, Export([]string{"--addr", other.base, "-o", name}, io.Discard, &said))
		require.Contains(t, said.String(), "of another store")
		require.Equal(t, want, readFile(t, name))
		other.do("PUT", contextPath("c"), "")
	}
	require.NoError(t, os.Remove(name+partialSuffix))
	s.do("POST", contextPath("c")+"/purge", "")
	exportFile(t, s, name)
	require.Contains(t, string(readFile(t, name)), `"contexts":0`)
}
