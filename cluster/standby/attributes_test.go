package standby

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/cluster/place"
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

func TestRowFromBeforeTheBackupUndeletesNothing(t *testing.T) {
	r := newRig(t)
	for _, id := range []string{"imported", "undeleted"} {
		r.do(state.EncodeRecreate(nil, id, 1000, nil))
		r.do(state.EncodeDelete(nil, []byte(id)))
		r.archive.rows = append(r.archive.rows, archive.ContextRow{ID: id, Status: "active", CreatedMs: 1000, UpdatedMs: tick()})
	}
	backupMs := tick()
	require.NoError(t, r.node.UpdateRecovery(func(recovery *place.Recovery) { recovery.Mark.Ms = backupMs }))
	r.archive.rows[1].UpdatedMs = tick()

	r.enterStandby()
	report := r.promote(Options{})
	require.Equal(t, "promoted", report.State, report.Error)
	require.True(t, r.found("imported").Deleted)
	require.False(t, r.found("undeleted").Deleted)
}

// oneMessageEach adds contexts of one message to an archive.
type oneMessageEach struct {
	*notesAndRows
	listed []archive.Listed
}

func (a oneMessageEach) List(_ context.Context, _ string, f func(*archive.Listed) error) error {
	for _, c := range a.listed {
		if err := f(&c); err != nil {
			return err
		}
	}
	return nil
}

func (oneMessageEach) Read(_ context.Context, name string, _, _ uint64, _ archive.Page, yield func(*archive.Row) error) error {
	const message = `{"seq":1,"role":"user","content":"Hi.","token_count":1,"metadata":{},"inserted_at":"2020-01-01T00:00:00.000Z"}`
	return yield(&archive.Row{Context: name, Seq: 1, Message: []byte(message)})
}

func (oneMessageEach) PurgeAll(context.Context, ...archive.Purge) error { return nil }

// An import that undoes a purge gives a row the dates from before that purge.
func TestAdoptedContextKeepsItsTTL(t *testing.T) {
	r := newRig(t)
	store := oneMessageEach{notesAndRows: r.archive}
	statuses := []string{"active", "tombstoned"}
	for _, id := range statuses {
		r.journal(id, "")
		row := archive.ContextRow{ID: id, Status: id, CreatedMs: 1000, UpdatedMs: 1000, LastSeq: 1, HasTTL: true, TTLSeconds: 5000}
		r.archive.rows = append(r.archive.rows, row)
		store.listed = append(store.listed, archive.Listed{
			Name: archive.Named(id, 2000), Last: 1, Deleted: row.Deleted(), CreatedMs: row.CreatedMs, TTLSeconds: row.TTLSeconds,
		})
	}
	r.promoter.archive.Store = store
	r.enterStandby()
	report := r.promote(Options{})
	require.Equal(t, "promoted", report.State, report.Error)
	for _, id := range statuses {
		got := r.found(id)
		require.EqualValues(t, 1, got.Last, id)
		require.Equal(t, id == "tombstoned", got.Deleted, id)
		require.EqualValues(t, 5000, got.TTLSeconds, id)
	}
}
