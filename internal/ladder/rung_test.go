package ladder

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRungExpiresWhileItIsUsed(t *testing.T) {
	now := time.Now()
	call := ClientCall{Model: "m", Files: []ClientFile{{Digest: "a", Age: Old}}}
	call.Rungs = Rungs{{Model: IDOf("m"), At: now.UnixMilli(), Files: []ID{IDOf("a")}}}
	advice := call.Advise(now.Add(startLife - time.Second))
	require.Equal(t, []int{0}, advice.LeaveOut)

	call.Rungs = advice.Rungs
	advice = call.Advise(now.Add(startLife))
	require.Empty(t, advice.LeaveOut)
	require.Empty(t, advice.Rungs, "a success with the file ends the rung")
	require.Empty(t, call.Rungs.Current(now.Add(hintLife)))
}

func TestRungsAreBounded(t *testing.T) {
	now := time.Now()
	var many []ID
	for n := range maxFiles + 1 {
		many = append(many, IDOf(fmt.Sprint(n)))
	}
	require.Len(t, Rung{}.with(Rung{Fields: many}).Fields, maxFields)
	require.Empty(t, Rungs{{At: now.UnixMilli(), Files: many}}.Current(now))

	state := &Descent{Base: Rung{Files: make([]ID, 2*MaxClientFiles)}}
	require.True(t, (&ClientCall{State: state}).IsTooLarge())

	others := slices.Repeat(Rungs{{At: now.UnixMilli(), Roles: true}}, maxRungs)
	d := Start(others, "m", now)
	rungs := d.Accepted(others, many, now)
	require.Len(t, rungs, maxRungs)
	require.Len(t, rungs[0].Files, maxFiles)
}
