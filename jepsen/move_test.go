package jepsen

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/archive/testserver"

	"github.com/stretchr/testify/require"
)

// TestFromElixir runs the manual's command that moves the messages of the Elixir version from its
// Postgres into this one.
func TestFromElixir(t *testing.T) {
	haveProgram(t, "psql", "postgresql-client")
	pg, err := testserver.StartPostgres()
	require.NoError(t, err)
	t.Cleanup(pg.Stop)
	for name, table := range map[string]struct{ time, json string }{
		"Postgrex": {"timestamptz", "to_jsonb(%::text)"}, // encodes JSON text once more
		"Ecto":     {"timestamp(0)", "%::jsonb"},
	} {
		t.Run(name, func(t *testing.T) {
			value := func(text string) string { return strings.Replace(table.json, "%", "$$"+text+"$$", 1) }
			database := pg.NewDatabase(t)
			pg.Exec(t, database, `CREATE TABLE messages (context_id text, seq bigint, role text, parts jsonb, metadata jsonb,
				token_count integer, inserted_at `+table.time+`, PRIMARY KEY (context_id, seq))`,
				"INSERT INTO messages VALUES"+
					`('chat "1"', 3, 'user', `+value(`[{"type":"text","text":"C:\\new\n\"Grüße\""}]`)+`, `+value(`{}`)+`, 5, '2025-10-30 12:00:01Z'),`+
					`('chat "1"', 9, 'assistant', `+value(`[{"type":"text","text":"Hi"}]`)+`, `+value(`{"a":[1]}`)+`, 6, '2025-10-30 12:00:02Z'),`+
					`('Chat 2', 4, 'user', `+value(`[{"type":"text","text":"%s %%"}]`)+`, `+value(`null`)+`, 7, '2025-10-30 12:00:03Z')`,
				"INSERT INTO messages SELECT 'long', 2 * n, 'user', "+value(`[{"type":"text","text":"x"}]`)+", "+value(`{}`)+
					", 1, '2025-10-30 12:00:04Z' FROM generate_series(1, 2500) AS n")

			p := openPage(t, "docs/import-export.md")
			t.Setenv("PATH", filepath.Join(p.dir, "bin")+":"+os.Getenv("PATH"))
			t.Setenv("DATABASE_URL", pg.URL(database))
			p.start("bin/fastpaca server --listen 127.0.0.1:4000 --raft-data-dir priv/raft")
			for range 2 { // the second time changes nothing
				p.run(func(b pageBlock) bool { return strings.Contains(b.text, "elixir.sql") })
			}
			require.Equal(t, 2, p.commands)

			messages := func(path string) string {
				answer, err := http.Get("http://" + p.at("4000") + "/v1/contexts/" + path)
				require.NoError(t, err)
				defer answer.Body.Close()
				var page struct{ Messages json.RawMessage }
				require.NoError(t, json.NewDecoder(answer.Body).Decode(&page))
				return string(page.Messages)
			}
			require.JSONEq(t, `[{"seq":1,"old_seq":3,"role":"user","parts":[{"type":"text","text":"C:\\new\n\"Grüße\""}],
				"metadata":{},"token_count":5,"inserted_at":"2025-10-30T12:00:01.000Z"},
				{"seq":2,"old_seq":9,"role":"assistant","parts":[{"type":"text","text":"Hi"}],
				"metadata":{"a":[1]},"token_count":6,"inserted_at":"2025-10-30T12:00:02.000Z"}]`, messages("chat%20%221%22/messages"))
			require.JSONEq(t, `[{"seq":1,"old_seq":4,"role":"user","parts":[{"type":"text","text":"%s %%"}],
				"metadata":{},"token_count":7,"inserted_at":"2025-10-30T12:00:03.000Z"}]`, messages("Chat%202/messages"))
			require.Contains(t, messages("long/tail?limit=1"), `"seq":2500`)
			// The old number is for whoever looks a message up, not for a model.
			require.JSONEq(t, `[{"role":"user","content":"%s %%"}]`, messages("Chat%202/context?format=openai"))
		})
	}
}
