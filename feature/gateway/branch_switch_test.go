package gateway_test

import "testing"

// A turn stores a resent reply again, without a record of its own. That is no edit by the back end.
func TestUserSwitchesBetweenReplies(t *testing.T) {
	afterSwitch := func(steps ...string) []string {
		return append([]string{"Q1 > A1", "Q1 A1 Q2 > Aparis", "Q1 A1 Q2 > Atokyo", "Q1 A1 Q2 Aparis Q3 > A3"}, steps...)
	}
	for _, mode := range []string{"auto", "full", "record"} {
		t.Run(mode, func(t *testing.T) {
			playAll(t, mode, []script{
				{name: "to the second", read: "Q1 A1 Q2 Atokyo Q4", steps: afterSwitch("Q1 A1 Q2 Atokyo Q4 > A4")},
				{name: "after a restart", read: "Q1 A1 Q2 Atokyo Q4 A4 Q5",
					steps: afterSwitch("restart", "Q1 A1 Q2 Atokyo Q4 > A4", "Q1 A1 Q2 Atokyo Q4 A4 Q5 > A5")},
				{name: "and back", read: "Q1 A1 Q2 Aparis Q3 A3 Q5",
					steps: afterSwitch("Q1 A1 Q2 Atokyo Q4 > A4", "Q1 A1 Q2 Aparis Q3 A3 Q5 > A5")},
			})
		})
	}
}

// Equal replies place the request after the fork. The old question there is no copy of a deleted one.
func TestFullSwitchesBetweenBranchesWithEqualReplies(t *testing.T) {
	playAll(t, "full", []script{
		{name: "to another question", read: "Q1 A1 Qtea Adone Q3",
			steps: []string{"Q1 > A1", "Q1 A1 Qtea > Adone", "Q1 A1 Qmilk > Adone", "Q1 A1 Qtea Adone Q3 > A3"}},
		{name: "to another reply", read: "Q1 A1 Q2 Aparis Qyes Adone Q4", steps: []string{
			"Q1 > A1", "Q1 A1 Q2 > Aparis", "Q1 A1 Q2 Aparis Qyes > Adone", "Q1 A1 Q2 > Atokyo",
			"Q1 A1 Q2 Atokyo Qyes > Adone", "Q1 A1 Q2 Aparis Qyes Adone Q4 > A4",
		}},
		{name: "from a longer branch", read: "Q1 A1 Qtea Adone Q4", live: "Q1 A1 Qmilk A2 Q3 Adone Q4 A4", steps: []string{
			"Q1 > A1", "Q1 A1 Qtea > Adone", "Q1 A1 Qmilk > A2", "Q1 A1 Qmilk A2 Q3 > Adone", "Q1 A1 Qtea Adone Q4 > A4",
		}},
		{name: "a deletion by the back end stays", read: "Q1 A1 Q4 A4 Q5",
			steps: afterThree("-Q2", "-A2", "Q1 A1 Q2 A2 Q3 A3 Q4 > A4", "Q1 A1 Q2 A2 Q4 A4 Q5 > A5")},
	})
}
