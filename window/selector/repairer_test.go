package selector

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRepairer(t *testing.T) {
	var s repairer // used again, as by reads
	for _, c := range []struct {
		name, script string
		cut          int    // the plan lacks so many messages at the start
		want         string // seqs; "2-0" is message 2 without its part 0
	}{
		{name: "nothing to repair", script: "user call=a,b result=b result=a reply", want: "1 2 3 4 5"},
		{name: "a running call stays", script: "user call=a", want: "1 2"},
		{name: "an abandoned call", script: "user call=a user", want: "1 3"},
		{name: "one of parallel calls is abandoned", script: "user call=a,b result=b user", want: "1 2-0 3 4"},
		{name: "a result without a call", script: "user result=x reply", want: "1 3"},
		{name: "a result whose call is cut", script: "user call=a result=a user", cut: 2, want: "4"},
		{name: "a late result moves to its call", script: "user call=a user result=a reply", want: "1 2 4 3 5"},
		{name: "the reply with a program's output does not", script: "user program=p reply call=a result=a output=p", want: "1 2 3 4 5 6"},
		{name: "nor after a question", script: "user program=p user output=p", want: "1 2 3 4"},
		{name: "a late result in the role of the model moves", script: "user use=a user own-result=a", want: "1 2 4 3"},
		{name: "a call that a retry has stored twice", script: "user call=a call=a result=a", want: "1 3 4"},
		{name: "an empty reply", script: "user blank user", want: "1 3"},
		{name: "reasoning that leads to nothing", script: "user reasoning user", want: "1 3"},
		{name: "a result without an id", script: "user unnamed-call unnamed-result user", want: "1 2 3 4"},
		{name: "an approved call that never ran", script: "user asks-approval approval user", want: "1 4"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, _ := emptyPlan(t, c.script, Options{})
			p.keep(c.cut, p.s.Len())
			s.beginRepair(p)
			s.clean()
			require.Equal(t, c.want, repaired(&s))
		})
	}
}

func TestFinishedCallsWithOutdatedFactsStayAsTheyAre(t *testing.T) {
	for _, script := range []string{"user tanstack~two-open user", "user tanstack-output~one-open user"} {
		var s repairer
		p, _ := emptyPlan(t, script, Options{KeepOpenCalls: true})
		p.keep(0, p.s.Len())
		s.beginRepair(p)
		s.clean()
		require.Equal(t, "1 2 3", repaired(&s), script)
		require.Empty(t, s.standIns, script)
	}
}

// repaired describes the messages that s has left, in their order.
func repaired(s *repairer) string {
	var list []string
	for _, pos := range keptPositions(s.plan) {
		if slices.ContainsFunc(s.marks, func(m mark) bool { return m.pos == pos && m.from == m.to }) {
			continue
		}
		name := fmt.Sprint(s.seqAt(pos))
		for _, at := range s.dropped {
			if at.pos == pos {
				name += fmt.Sprint("-", at.part)
			}
		}
		list = append(list, name)
	}
	return strings.Join(list, " ")
}
