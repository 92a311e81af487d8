package turn

// A change to a message that the summary covers withdraws that summary, and the next one reads the whole
// history again. That is right for a user's correction. But some clients shorten another old message in
// each turn, or change the same ones again and again. Their changes are a compaction: they are not stored,
// and the model reads the request. Once they stop, they are stored together.

const (
	// quietTurns is how many turns without another old change end a series.
	quietTurns = 3
	// A series is a compaction after so many turns that have shortened old messages, or so many that have
	// changed them in other ways.
	maxShortenings, maxOldChanges = 1, 3
)

// churn is a series of turns that have changed old messages. The zero value is none.
type churn struct {
	turns int
	// costly says that one of them was. Later ones would be too, once the withdrawn summary is written again.
	costly bool
	// changes identifies those of its newest turn, and lastSeq is the end of the log before that turn.
	changes, lastSeq uint64
}

// oldChanges describes the changes of a turn before the newest stored exchange.
type oldChanges struct {
	key uint64
	// costly says that they withdraw a summary, or edit an edit. shorten says that they only remove text.
	costly, shorten bool
}

// next returns the series after a turn, and whether its changes may be stored. turnsSince counts the turns
// that have followed c.lastSeq.
func (c churn) next(old oldChanges, lastSeq uint64, turnsSince int) (_ churn, mayStore bool) {
	if turnsSince > quietTurns {
		c = churn{}
	}
	c.costly = c.costly || old.costly
	if old.key != c.changes { // otherwise they still wait, or the request is a retry
		c.turns++
		c.changes, c.lastSeq = old.key, lastSeq
	}
	most := maxOldChanges
	if old.shorten {
		most = maxShortenings
	}
	return c, !c.costly || c.turns <= most
}
