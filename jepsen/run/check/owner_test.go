package check

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOwners(t *testing.T) {
	// f judges Ann's request, which overlaps the back end's operations, and then a read by Bob.
	f := func(violations int, backEnd []Owned, anns Owned, bobs Owned) {
		t.Helper()
		anns.User, anns.Start = "ann", 2
		if anns.Outcome == OK {
			anns.End = 20
		}
		bobs.Kind, bobs.User, bobs.Start, bobs.End = OwnedRead, "bob", 21, 22
		ops := []*Owned{{Kind: OwnedCreate, User: "ann", End: 1, Code: 201}, &anns, &bobs}
		for i, op := range backEnd {
			op.Start, op.End = int64(3+2*i), int64(4+2*i)
			ops = append(ops, &op)
		}
		v := &Verdict{}
		Owners(v, "c", ops)
		require.Equal(t, violations, v.Count, "%v", ops)
	}
	ofBob := func(lastSeq uint64) Owned { return Owned{Code: 200, Saw: OwnedChat{"bob", lastSeq}} }
	transfer := func(lastSeq uint64) []Owned {
		return []Owned{{Kind: OwnedTransfer, User: "bob", Code: 200, Saw: OwnedChat{"bob", lastSeq}}}
	}
	appended := Owned{Kind: OwnedAppend, Code: 201, Saw: OwnedChat{LastSeq: 1}}
	unanswered := Owned{Kind: OwnedAppend, Outcome: Unknown, End: Open}

	f(0, transfer(1), appended, ofBob(1))
	f(0, transfer(0), Owned{Kind: OwnedAppend, Code: 404}, ofBob(0))
	f(0, transfer(0), unanswered, ofBob(0))
	f(1, transfer(0), appended, ofBob(1))
	f(1, transfer(0), unanswered, ofBob(1))
	f(1, transfer(0), Owned{Kind: OwnedRename, Code: 200, Saw: OwnedChat{Owner: "bob"}}, ofBob(0))
	f(1, transfer(0), Owned{Kind: OwnedPurge, Code: 202}, Owned{Code: 404})

	reuse := []Owned{{Kind: OwnedPurge, User: "ann", Code: 202}, {Kind: OwnedCreate, User: "bob", Code: 201}}
	f(0, reuse, appended, ofBob(0))
	f(1, reuse, appended, ofBob(1))
}
