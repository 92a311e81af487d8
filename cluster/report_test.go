package cluster

import (
	"testing"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/internal/testkit/suite/golden"
	"github.com/stretchr/testify/require"
)

func testReports() *steer.Reports {
	all := new(steer.Reports)
	all[3] = steer.Report{Leader: 7, MapVersion: 9, Settled: true, Term: 2, Commit: 100, Applied: 99, Members: []steer.MemberReport{
		{ID: 1, Match: 90, Active: true}, {ID: 7, Match: 100, Active: true}, {ID: 8, Match: 5, Learner: true},
	}}
	all[place.Group] = steer.Report{Leader: 7, MapVersion: 9, Term: 1, Commit: 4, Applied: 4, Members: []steer.MemberReport{{ID: 7, Match: 4, Active: true}}}
	return all
}

func TestReportGolden(t *testing.T) {
	if place.Group != 256 {
		t.Skip("the recorded report names group 256: run by make test-full")
	}
	want := testReports()
	var w reportWriter
	w.begin(nil, 9)
	for g := range want {
		if r := &want[g]; r.Leader != 0 {
			w.group(uint32(g), r)
		}
	}
	data := golden.Equal(t, "report.v1.bin", w.end())
	got := new(steer.Reports)
	require.NoError(t, addReport(got, 7, data))
	require.Equal(t, want, got)
	require.Equal(t, place.InPlace, got[3].ProgressAt(9))
	require.Equal(t, place.Moving, got[3].ProgressAt(10), "compared with an older map")
	require.NotEqual(t, place.InPlace, got[place.Group].ProgressAt(9))
	require.Equal(t, []uint64{1, 7}, got[3].Voters())
	require.True(t, got[3].Holds(8))
	require.Equal(t, uint64(95), got[3].Lag())
}

// Of two that say they lead, the one with the later term does.
func TestReportsOfTwoLeaders(t *testing.T) {
	var old, late reportWriter
	old.begin(nil, 1)
	old.group(5, &steer.Report{Term: 3})
	late.begin(nil, 1)
	late.group(5, &steer.Report{Term: 4})
	for _, order := range [][]uint64{{1, 2}, {2, 1}} {
		all := new(steer.Reports)
		for _, id := range order {
			data := old.end()
			if id == 2 {
				data = late.end()
			}
			require.NoError(t, addReport(all, id, data))
		}
		require.Equal(t, uint64(2), all[5].Leader)
	}
}

func FuzzReport(f *testing.F) {
	f.Add([]byte{1, 9, 0, 0, 0, 0, 0, 0, 0, 0, 0})
	f.Add([]byte{1, 9, 0, 0, 0, 0, 0, 0, 0, 1, 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		_ = addReport(new(steer.Reports), 1, data) // any bytes: an error at most
		_ = decodeDecision(data)
		_ = listed(data, 1)
	})
}

func TestDecisions(t *testing.T) {
	for _, err := range []error{nil, errMoved, ErrNoSuchNode, ErrUnavailable, &refusedError{place.LastActive}} {
		require.Equal(t, err, decodeDecision(appendDecision(nil, err)))
	}
	require.ErrorIs(t, &refusedError{place.LastActive}, ErrTooFew)
	require.NotErrorIs(t, &refusedError{place.NotDraining}, ErrTooFew)
	require.Equal(t, ErrUnavailable, decodeDecision([]byte{decisionRefused, 255}), "of a newer version")
}
