package recovery_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/cli"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/cmd/fastpaca/recovery"
	"github.com/fastpaca/context-store/cmd/fastpaca/transfer"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// fastpaca runs a command that must end with this exit code, and returns all its output.
func fastpaca(t *testing.T, code int, args ...string) string {
	t.Helper()
	var out strings.Builder
	commands := append(cli.Commands(), recovery.BackupCommand(), recovery.RestoreCommand(), recovery.PromoteCommand(), transfer.ImportCommand())
	require.Equal(t, code, cmdline.Run(cmdline.Root(&out, &out, commands...), args), &out)
	return out.String()
}

func say(g testnode.Rig, id, text string) {
	g.OK("POST", testnode.ContextPath(id)+"/messages?create=true", testnode.Doc{"message": testnode.User(text)})
}

func TestUndoOfAPurge(t *testing.T) {
	t.Setenv("FASTPACA_API_KEY", testnode.AdminKey)
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		g, backup, file := testnode.New(t, network, 1, nil).Rig, t.TempDir(), filepath.Join(t.TempDir(), "ids")
		t.Setenv("FASTPACA_ADDR", g.URL)
		ids := []string{"a,b", " spaces ", "#1", "-x", `"é"`}
		for i := range 40 {
			ids = append(ids, fmt.Sprint("chat-", i))
		}
		for _, id := range append(ids, "reused", "erased") {
			say(g, id, "of "+id)
		}
		g.OK("PUT", "/v1/contexts/held-1", `{"metadata":{"hold":"a,b"}}`)
		g.OK("PUT", "/v1/contexts/held-2", `{"metadata":{"hold":7}}`)
		fastpaca(t, 0, "backup", backup)
		say(g, "late", "after the backup")
		g.OK("POST", "/v1/contexts/erased/purge", nil)
		time.Sleep(2 * time.Second)
		fastpaca(t, 0, "purge", "--older-than", "1s", "--write-ids", file, "--except-metadata", "hold=a,b", "--except-metadata", "hold=7")
		require.ElementsMatch(t, []string{"held-1", "held-2"}, g.Listed(""))
		say(g, "reused", "after the purge")

		said := fastpaca(t, 0, "restore", backup, "--context", ids[0], "--context", ids[1], "--context", ids[0])
		require.Contains(t, said, "2 contexts are restored")
		require.Contains(t, said, "repeat the erasures")
		require.Contains(t, fastpaca(t, 2, "restore", backup, "--contexts-from", file, "--as", "x"), "--as is the new id of one context")
		said = fastpaca(t, 1, "restore", backup, "--contexts-from", file, "--api-key", "wrong")
		require.NotContains(t, said, "is not restored", "an error of the whole store ends the command")

		said = fastpaca(t, 1, "restore", backup, "--contexts-from", file)
		for _, part := range []string{"43 contexts are restored", "2 were in the store already", `"reused" is not restored`, `has no context "late"`} {
			require.Contains(t, said, part)
		}
		require.NotContains(t, said, "part of the id")
		require.Contains(t, said, "--context reused --replace")
		require.Equal(t, 1, strings.Count(said, "--replace"), "with the whole file, it would roll back all chats")
		require.Contains(t, fastpaca(t, 1, "restore", backup, "--context", " spaces ", "--as", "#1"), "--context ' spaces ' --as '#1' --replace")
		for _, id := range []string{`"a,b"`, " chat-1", "chat-1;"} {
			require.Contains(t, fastpaca(t, 1, "restore", backup, "--context", id), "count as part of the id")
		}
		for _, id := range ids {
			require.Equal(t, []string{"of " + id}, g.History(id))
		}
		require.Equal(t, []string{"after the purge"}, g.History("reused"))
		require.Empty(t, g.Listed("prefix=erased"))

		say(g, ids[0], "after the restore")
		fastpaca(t, 0, "restore", backup, "--context", ids[0], "--context", ids[1])
		require.Len(t, g.History(ids[0]), 2)
		fastpaca(t, 0, "restore", backup, "--context", ids[0], "--context", "reused", "--replace")
		require.Len(t, g.History(ids[0]), 1)
		require.Equal(t, []string{"of reused"}, g.History("reused"))
	})
}

func TestStandbyRejectsAPurgeByAge(t *testing.T) {
	t.Setenv("FASTPACA_API_KEY", testnode.AdminKey)
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		g := testnode.New(t, network, 1, map[string]string{"FASTPACA_STANDBY": "true"}).Rig
		t.Setenv("FASTPACA_ADDR", g.URL)
		say(g, "idle", "Hi")
		g.OK("PUT", "/v1/contexts/private", `{"metadata":{"user":"u7"}}`)
		time.Sleep(2 * time.Second)
		require.Contains(t, fastpaca(t, 1, "purge", "--older-than", "1s"), "after fastpaca promote")
		fastpaca(t, 0, "purge", "--metadata", "user=u7")
		require.Equal(t, []string{"idle"}, g.Listed(""))
		fastpaca(t, 0, "promote")
		fastpaca(t, 0, "purge", "--older-than", "1s")
		require.Empty(t, g.Listed(""))
	})
}

func TestNoValueIsDroppedSilently(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, line := range []string{
		"restore src --backup 1 --backup 2", "restore src --as a --as=b", "restore src --data-dir a --raft-data-dir b",
		"import -i a -i b", "import --id a --id b", "purge --prefix a --prefix b", "promote --skip-purges a --skip-purges b",
	} {
		require.Contains(t, fastpaca(t, 2, strings.Fields(line)...), "give it once", line)
	}
	require.Contains(t, fastpaca(t, 2, "backup", "--keep", "14", "-keep=1"), "--keep has several values")
	said := fastpaca(t, 2, "restore", "--context", "a", "--context", "b", "--backup=1", "--backup=1")
	require.Regexp(t, "^fastpaca restore: name one source", said)
}
