package chatsim_test

import "slices"

// cause explains a kind of failure. The table prints it.
type cause struct {
	name, why string
	checks    []check // that it can break; nil stands for all
	// applies reports whether a chat is in the situation that it describes.
	applies func(c *chat) bool
}

const unexplained = "UNEXPLAINED"

// causeOf returns the first cause that explains a failure of the chat at this moment.
func (c *chat) causeOf(broken check) string {
	for _, known := range causes {
		canBreak := known.checks == nil || slices.Contains(known.checks, broken)
		if canBreak && known.applies(c) {
			return known.name
		}
	}
	return unexplained
}

func withHabit(habits habit) func(*chat) bool {
	return func(c *chat) bool { return c.has(habits) }
}

var causes = []cause{
	{"purge-leak", "Each path through the comparison filters purged text for itself.", []check{readPurged, storedPurged, unread}, (*chat).hasPurge},
	{"unread-summary", "Summaries are bought although no turn reads the window.", []check{summaryWasted}, func(*chat) bool { return true }},
	{"closing-block", "The block's reply counts as the newest shared one, so each turn replaces the first.", nil, withHabit(addsClosing)},
	{"late-prompt", "An omitted system message makes the request replace the window.", nil, withHabit(addsReminder | addsDocuments | asksDrafts)},
	{"joined-reply", "A joined reply equals no stored message.", nil, withHabit(joinsSteps)},
	{"omitted-reply", "The comparison stops at a reply that the client omits.", nil, withHabit(dropsStopped)},
	{"changed-history", "A change to an old message is not stored, and the request replaces the window.", nil, func(c *chat) bool {
		return c.hasChangedHistory() || c.has(shortens|compacts)
	}},
	{"side-request", "A side request and the conversation are taken for each other.", nil, withHabit(asksTitles | asksBackground | runsSubagents | changesPrompt)},
	{"note", "The comparison stops at a message of the back end.", nil, func(c *chat) bool { return len(c.notes)+len(c.replaced) > 0 }},
	{"purge", "A request is misplaced beside a purged message.", nil, (*chat).hasPurge},
}
