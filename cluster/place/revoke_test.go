package place

import "testing"

func TestRevoke(t *testing.T) {
	if testing.Short() {
		t.Skip("it fills the list of revocations")
	}
	m := genesis(t, 3).Map()
	key := func(n int) [16]byte { return [16]byte{byte(n), byte(n >> 8)} }
	revoke := func(n int, ends, now uint32) Outcome { return (&Revoke{Key: key(n), Ends: ends, Now: now}).apply(m) }
	if out := revoke(1, 100, 0); out.Result != Conflict || len(m.Revoked) != 0 {
		t.Fatalf("under rules 0: %+v", out)
	}
	applied(t, m, &RaiseRules{Rules: 2, NextID: m.NextID})
	before := m.Clone()
	for n := range MaxRevoked {
		if out := revoke(n, 1000+uint32(n&1), 0); out.Result != Applied {
			t.Fatalf("%d: %+v", n, out)
		}
	}
	if before.IsRevoked(key(1)) || !m.IsRevoked(key(0)) || !m.IsRevoked(key(MaxRevoked-1)) || m.IsRevoked(key(MaxRevoked)) {
		t.Fatal("the wrong tokens are revoked")
	}
	version := m.Version
	if out := revoke(1, 1001, 0); out.Result != Applied || m.Version != version {
		t.Fatalf("the same again: %+v, version %d", out, m.Version)
	}
	if out := revoke(MaxRevoked, 1000, 1000+revokedKept); out.Reason != RevokedFull || m.IsRevoked(key(MaxRevoked)) {
		t.Fatalf("one too many: %+v", out)
	}
	// Those that ended an hour ago make room, and the others stay.
	if out := revoke(MaxRevoked, 9000, 1001+revokedKept); out.Result != Applied {
		t.Fatalf("%+v", out)
	}
	if len(m.Revoked) != MaxRevoked/2+1 || m.IsRevoked(key(0)) || !m.IsRevoked(key(1)) || !m.IsRevoked(key(MaxRevoked)) {
		t.Fatalf("%d are left", len(m.Revoked))
	}
	if _, err := LoadMap(m.AppendSnapshot(nil)); err != nil {
		t.Fatal(err)
	}
}
