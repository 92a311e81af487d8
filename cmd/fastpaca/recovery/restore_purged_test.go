package recovery_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// everything returns all that a client can read of a context.
func everything(g testnode.Rig, id string) string {
	path := testnode.ContextPath(id)
	return g.OK("GET", path+"/messages", nil).Text + g.OK("GET", path+"/context", nil).Text
}

func TestRestoreKeepsPurgedTextAway(t *testing.T) {
	const (
		chat      = "/v1/contexts/chat"
		question  = `{"id":"q1","role":"user","content":"It is hunter2."}`
		quote     = `{"role":"system","content":"The password is hunter2."}`
		byID      = "/messages/q1/purge"
		bySeq     = "/messages/purge?seq=1"
		ofSummary = "/summaries/purge"
	)
	replace, as := []string{"--replace"}, []string{"--as", "copy"}
	for name, c := range map[string]struct {
		first, compaction string
		purges            []string
		restores          [][]string
	}{
		"in place":              {question, "", []string{byID}, [][]string{replace}},
		"twice":                 {question, "", []string{bySeq}, [][]string{replace, replace}},
		"under another id":      {question, "", []string{byID}, [][]string{as}},
		"after the whole purge": {question, "", []string{byID, "/purge"}, [][]string{nil}},
		"a copy in a summary":   {question, question, []string{byID}, [][]string{replace, as}},
		"a summary":             {`{"role":"user","content":"Hi"}`, quote, []string{ofSummary}, [][]string{as, replace}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("FASTPACA_API_KEY", testnode.AdminKey)
			testnode.Run(t, func(t *testing.T, network *memnet.Network) {
				g, backup := testnode.New(t, network, 1, nil).Rig, t.TempDir()
				t.Setenv("FASTPACA_ADDR", g.URL)
				g.OK("POST", chat+"/messages?create=true", `{"message":`+c.first+`}`)
				if c.compaction != "" {
					g.OK("POST", chat+"/compact", `{"replacement":[`+c.compaction+`]}`)
				}
				say(g, "chat", "Is it in stock?")
				fastpaca(t, 0, "backup", backup)
				require.Contains(t, everything(g, "chat"), "hunter2")
				for _, purge := range c.purges {
					g.OK("POST", chat+purge, nil)
				}

				for _, flags := range c.restores {
					fastpaca(t, 0, append([]string{"restore", backup, "--context", "chat"}, flags...)...)
				}
				ids := g.Listed("")
				require.Contains(t, ids, "chat")
				for _, id := range ids {
					require.NotContains(t, everything(g, id), "hunter2", id)
					require.Contains(t, everything(g, id), "Is it in stock?", id)
					// Without an archive, the receipt must not wait for one.
					g.Eventually(func() bool { return g.OK("GET", testnode.ContextPath(id)+"/erasure", nil).Body()["done_at"] != nil })
				}
			})
		})
	}
}

func TestRestorePurgesNoOtherMessageWithTheSameSeq(t *testing.T) {
	t.Setenv("FASTPACA_API_KEY", testnode.AdminKey)
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		g, older, newer := testnode.New(t, network, 1, nil).Rig, t.TempDir(), t.TempDir()
		t.Setenv("FASTPACA_ADDR", g.URL)
		for _, id := range []string{"repeated", "diverged"} {
			say(g, id, "first")
		}
		fastpaca(t, 0, "backup", older)
		say(g, "diverged", "valuable")
		fastpaca(t, 0, "backup", newer)
		time.Sleep(time.Second)

		say(g, "repeated", "secret")
		g.OK("POST", "/v1/contexts/repeated/messages/purge?seq=2", nil)
		g.OK("POST", "/v1/contexts/repeated/purge", nil)
		fastpaca(t, 0, "restore", older, "--context", "repeated")
		say(g, "repeated", "new")
		fastpaca(t, 1, "restore", older, "--context", "repeated")
		require.Equal(t, []string{"first", "new"}, g.History("repeated"))

		fastpaca(t, 0, "restore", older, "--context", "diverged", "--replace")
		say(g, "diverged", "secret")
		g.OK("POST", "/v1/contexts/diverged/messages/purge?seq=2", nil)
		fastpaca(t, 0, "restore", newer, "--context", "diverged", "--as", "copy")
		require.Equal(t, []string{"first", "valuable"}, g.History("copy"))
	})
}

func TestRestoreIgnoresThePurgesOfALaterContext(t *testing.T) {
	t.Setenv("FASTPACA_API_KEY", testnode.AdminKey)
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		g, backup := testnode.New(t, network, 1, nil).Rig, t.TempDir()
		t.Setenv("FASTPACA_ADDR", g.URL)
		say(g, "chat", "of Ann")
		fastpaca(t, 0, "backup", backup)
		time.Sleep(time.Second)
		g.OK("POST", "/v1/contexts/chat/purge", nil)
		say(g, "chat", "of Bob")
		g.OK("POST", "/v1/contexts/chat/messages/purge?seq=1", nil)

		fastpaca(t, 0, "restore", backup, "--context", "chat", "--as", "copy")
		require.Equal(t, []string{"of Ann"}, g.History("copy"))
	})
}
