package turn

import "slices"

// Some clients pin a head before their last turns. What they omit after it is a missing beginning, and no
// deletion. It stays, and the model reads the request:
//
//	stored                         sent              the head is
//	G q1 a1 q2 a2                  G q2 a2 q3        a greeting, examples or the first question
//	q1 a1 (q2 a2) q3 a3 q4 a4      q1 a1 q4 a4 q5    anything, since the gap grows with the chat
//
// The first gap of the second client, (q2 a2), is hidden: a user's deletion sends the same request. Unlike
// churn.go, this needs only the log, since a new leader would otherwise hide the whole gap.

// maxTurnsPerOmission is how many turns a gap may take to grow by a question, on average. A tail that is cut by
// tokens, or in blocks, does not move in each turn. A user who deletes adjacent exchanges waits as long for each.
const maxTurnsPerOmission = 2

// maxDeletedQuestions is the most that a user deletes in one place between two turns. A longer gap has grown
// unnoticed, as under an earlier release, or its client drops a large part of the history at once.
const maxDeletedQuestions = 8

// followsPinnedHead reports whether the omitted messages after a resent one, oldest first, are such a gap.
func (d *differ) followsPinnedHead(head entry, omitted []entry) bool {
	questions := countQuestions(omitted, 0)
	if questions == 0 {
		return false
	}
	if questions > maxDeletedQuestions {
		return true
	}
	// Otherwise the head ends with a question whose reply is gone, and that may have been the first.
	adjoinsReply := head.reply || !omitted[0].asks()
	if adjoinsReply && d.beginsWithFirstReply(omitted) {
		return true
	}
	hiddenAt, grows := d.lastHiding(head.at, omitted[0].at)
	return grows && countQuestions(d.stored.list, hiddenAt) < questions*maxTurnsPerOmission
}

// beginsWithFirstReply reports whether the oldest omitted answer is the first that the model has written in the
// chat. The client has then written all that it sends before.
func (d *differ) beginsWithFirstReply(omitted []entry) bool {
	i := slices.IndexFunc(omitted, func(e entry) bool { return e.reply })
	if i < 0 {
		return false
	}
	for j := d.stored.count() - 1; j >= 0; j-- {
		e := d.stored.list[j]
		if e.at > omitted[i].at && !e.reply {
			break
		}
		if d.isGenerated(j) {
			return e.at >= omitted[i].at
		}
	}
	return false
}

// countQuestions counts those after a place.
func countQuestions(list []entry, after uint64) (count int) {
	for _, e := range list {
		if e.at > after && e.asks() {
			count++
		}
	}
	return count
}
