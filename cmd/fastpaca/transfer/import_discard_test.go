package transfer

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
)

// withInvalidMessage returns an export whose fourth message has no role.
func withInvalidMessage(t *testing.T, file []byte) []byte {
	t.Helper()
	invalid := bytes.Replace(file, []byte(`"role":"user","n":3,`), []byte(`"rule":"user","n":3,`), 1)
	require.NotEqual(t, file, invalid)
	return invalid
}

func TestFailedImportLeavesNoPartialChat(t *testing.T) {
	suite.Sequential(t)
	from, to := openTestStore(t, shard.Options{}), openTestStore(t, shard.Options{})
	from.long("a", 5)
	file := from.export()
	for want, invalid := range map[string][]byte{
		`field "message.role"`:        withInvalidMessage(t, file),
		"where message 4 is expected": bytes.Replace(file, []byte(`{"seq":4,`), []byte(`{"seq":9,`), 1),
		"but 5 precede":               bytes.Replace(file, []byte(`"last_seq":5`), []byte(`"last_seq":6`), 1),
		"token_budget":                bytes.Replace(file, []byte(`"token_budget":100`), []byte(`"token_budget":-1`), 1),
	} {
		m, err := importBytesOf(to, invalid)
		require.ErrorContains(t, err, want)
		require.Empty(t, to.contents().configs, want)
		require.Zero(t, m.bar.messages.Load(), want)
	}
	// Nobody has asked for a purge, so the id is open to the repaired file.
	to.mustImport(file)
	from.contents().sameAs(t, to.contents())

	// A chat that a user has purged is still skipped after an attempt to bring it back.
	to.do("POST", "/v1/contexts/a/purge", "")
	code, said := to.importText(string(withInvalidMessage(t, file)), "--context", "a")
	require.Equal(t, 1, code, said)
	to.mustImport(file)
	require.Empty(t, to.contents().configs)
}

func TestFailedImportCompletesTheOtherChats(t *testing.T) {
	suite.Sequential(t)
	from, to := openTestStore(t, shard.Options{}), openTestStore(t, shard.Options{})
	for _, id := range []string{"a", "b", "c", "d"} {
		from.long(id, importCount+1)
	}
	_, err := importBytesOf(to, withInvalidMessage(t, from.export()))
	require.ErrorContains(t, err, `field "message.role"`)
	got := to.contents().messages
	require.Less(t, len(got), 4)
	for id, messages := range got {
		require.Equal(t, importCount+1, len(messages), id)
	}
}

func TestFailedImportKeepsWhatOthersHaveWritten(t *testing.T) {
	suite.Sequential(t)
	from, to := openTestStore(t, shard.Options{}), openTestStore(t, shard.Options{})
	from.long("c", 5)
	invalid := withInvalidMessage(t, from.export())
	isBegun := false
	err := to.importThrough(invalid, func(r *http.Request) *http.Response {
		isBegun = isBegun || r.Method == "PUT"
		if isBegun && r.Method == "GET" && strings.HasSuffix(r.URL.Path, "/c") {
			to.do("POST", "/v1/contexts/c/messages", `{"message":{"role":"user","content":"Hello."}}`)
		}
		return nil
	})
	require.ErrorContains(t, err, "found 1 errors")
	require.Len(t, to.contents().messages["c"], 4)

	// A context that was there before stays too.
	other := openTestStore(t, shard.Options{})
	other.do("PUT", "/v1/contexts/c", "")
	_, err = importBytesOf(other, invalid)
	require.ErrorContains(t, err, `field "message.role"`)
	require.Contains(t, other.contents().configs, "c")
}
