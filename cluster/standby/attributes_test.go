package standby

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/shard/state"
)

func (*notesAndRows) Newest(_ context.Context, tips []archive.Tip) error {
	for i := range tips {
		tips[i].Seq = 0
	}
	return nil
}

func TestAttributesOfRestoredContexts(t *testing.T) {
	const own, listed, marker = `{"user":"own"}`, `{"user":"listed"}`, `{"fastpaca_restoring": "1f"}`
	const createdMs = 1000
	r := newRig(t)
	create := func(id string) { r.do(state.EncodeRecreate(nil, id, createdMs, []byte(own))) }
	beginLoad := func(id string) { r.do(state.Load{ID: id, Marker: []byte(marker)}.Begin(nil, createdMs)) }
	row := func(id, status, metadata string) *archive.ContextRow {
		r.archive.rows = append(r.archive.rows, archive.ContextRow{
			ID: id, Metadata: []byte(metadata), Status: status, CreatedMs: createdMs, UpdatedMs: tick(), HasTTL: true,
		})
		return &r.archive.rows[len(r.archive.rows)-1]
	}
	create("row of a load")
	row("row of a load", "tombstoned", marker)
	row("only the row of a load", "tombstoned", marker)

	create("row from before the purge")
	row("row from before the purge", "tombstoned", listed)
	r.do(encodePurge("row from before the purge"))
	create("row from before the purge")

	beginLoad("finished after the backup")
	row("finished after the backup", "active", listed).UpdatedMs = createdMs - 1
	beginLoad("never finished")
	row("never finished", "active", listed).LastSeq = 5

	create("undone after the backup")
	r.journal("undone after the backup", "")
	row("undone after the backup", "active", listed).TTLSeconds = 5000

	for range 2 { // the second promotion reads the same journal
		r.enterStandby()
		report := r.promote(Options{})
		require.Equal(t, "promoted", report.State, report.Error)
		require.False(t, r.found("only the row of a load").Exists)
		for id, want := range map[string]string{
			"row of a load":             own + " 0 false",
			"row from before the purge": own + " 0 false",
			"finished after the backup": listed + " 0 false",
			"never finished":            marker + " 0 true",
			"undone after the backup":   listed + " 5000 false",
		} {
			got := r.found(id)
			require.Equal(t, want, fmt.Sprint(string(got.Metadata), " ", got.TTLSeconds, " ", got.Deleted), id)
		}
		r.archive.rows = nil
	}
}
