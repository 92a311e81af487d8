package place

import (
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/suite/golden"
)

func TestSetRecovery(t *testing.T) {
	m := genesis(t, 3).Map()
	first := Recovery{Revision: 1, Standby: Restored, FencedMs: 2, BackupMs: 3, Mark: Mark{4, 5, 6}, StoreID: "store"}
	if out := (&SetRecovery{To: first}).apply(m); out.Result != Conflict {
		t.Fatalf("older nodes could not read the map: %+v", out)
	}
	applied(t, m, &RaiseRules{Rules: RecoveryRules, NextID: m.NextID})
	applied(t, m, &SetRecovery{To: first})
	applied(t, m, &SetRecovery{To: first})
	if out := (&SetRecovery{To: Recovery{Revision: 1}}).apply(m); out.Result != Conflict {
		t.Fatalf("a decision that was made without the first one: %+v", out)
	}
	for range 2 {
		loaded, err := LoadMap(m.AppendSnapshot(nil))
		if err != nil || loaded.Recovery != first || len(loaded.Revoked) != len(m.Revoked) {
			t.Fatalf("%+v, %v", loaded, err)
		}
		applied(t, m, &Revoke{Ends: 1})
	}
}

func TestRecoveryGolden(t *testing.T) {
	suite.AllShards(t)
	m := genesis(t, 3).Map()
	applied(t, m, &RaiseRules{Rules: RecoveryRules, NextID: m.NextID})
	want := Recovery{Revision: 1, Standby: Restored, FencedMs: 2, BackupMs: 3, Mark: Mark{4, 5, 6}, StoreID: "store"}
	applied(t, m, &SetRecovery{To: want})
	file := m.AppendSnapshot(nil)
	golden.EqualDump(t, "map_recovery.golden", file)
	if loaded, err := LoadMap(file); err != nil || file[0] != snapshotVersionRecovery || loaded.Recovery != want {
		t.Fatalf("version %d: %+v, %v", file[0], loaded, err)
	}
}
