// Package planted breaks the product on purpose, in known places, one at a time, so that the simulation can show that it
// would find such a bug. Without the build tag planted, On is constant false and every place compiles to nothing.
//
//	if planted.On(planted.AckBeforeSync) { ... }
//
// jepsen/sim/planted_test.go plants each bug and says within how many seeds it must be found; three
// are found in raft alone. It imports nothing of ours.
package planted

// Bug is one deliberate breakage.
type Bug uint8

// The bugs, by where they are. Each is one that somebody shipped, or nearly did.
const (
	None Bug = iota

	// wal

	AckBeforeSync // batches are done when written, not when synced

	// raft

	VoteBeforeDurable    // a vote is given before it is on disk
	VoteForgotten        // a restart forgets whom this term's vote went to
	VoteForAnybody       // a vote is given without comparing logs
	CommitOldTerm        // entries of earlier terms commit by counting copies (paper, figure 8)
	SuffixKept           // what a leader has something else for is not overwritten
	CommitWithoutLeader  // a follower takes all it has for committed
	HeartbeatCommits     // a heartbeat commits beyond what the follower acknowledged
	LeaderCountsUnsynced // a leader counts its own copy before its disk has it (etcd 14370)
	LearnerCounted       // a learner's copy counts for commit
	ConfWithoutJoint     // several voters are swapped in one step
	ConfBeforeTermCommit // the membership changes before an entry of the term is committed (raft-dev 2015)
	ReadBeforeTermCommit // reads are served before an entry of the term is committed (Redis-Raft 18)
	ReadRoundReused      // any echo confirms the newest read round (etcd 20418)
	ReadWithoutRound     // who believes to lead answers reads
	SecondIsNoQuorum     // one follower's word is enough for a read, however many voters there are

	// shard

	VoteNotPersisted      // term and vote never reach the disk
	SnapshotNotSynced     // the log is cut though the snapshot file's bytes are not durable
	SnapshotNameNotSynced // the log is cut though the snapshot file's name is not durable
	HistoryNotSynced      // messages leave memory though the history file's bytes are not durable
	KeysNotInSnapshot     // a snapshot forgets the idempotency keys
	LostAnsweredOK        // a proposal that lost its place is answered as if it had been written
	UnknownAnsweredLost   // a leader that steps down says of what is under way that nothing was written
	FollowerUnasked       // a follower answers reads at its own index, not at its leader's
	WitnessOfAnyTerm      // a leader serves a list although its witness follows another leader
	ApplyTwice            // the first entry after a restart is applied twice
	GuardIgnored          // if_version is not compared
	EditOfOldView         // an edit does not look whether others have edited since it was planned
	LogNotErased          // a node says that it has erased a purged context, and its log still has it
	ReturnedNotErased     // who was no member when a purge was done keeps the text as a member
	MessageNotErased      // history files keep the text of a message that was purged
	ErasedTooSoon         // history goes while the newest snapshot still relies on it
	IdleNotErased         // the cold tier keeps the records of a purged context
	RunNotMarked          // a snapshot keeps the part of the index in which a context has changed
	ErasedPartReused      // a snapshot relies on any part that the cold tier lists
	RunNotErased          // the old part of the index keeps the id of a purged context

	// Bugs that only an operator or a wrong clock brings out.

	ReadyWithoutData // a node with a new disk is ready before it has its replicas
	OldCopyTrusted   // a node votes right after its start, without comparing the logs of the others
	OwnClockTrusted  // a node dates writes and expires contexts by its own clock
	ReadyWithoutLink // a starting node is ready although one peer does not reach it

	// gateway

	CommitAssumed // a reply ends with success although its write has found no leader

	// Faults that the node must contain. They affect the commands that contain their name.

	ApplyPanics // Apply panics after it has changed the state
	ApplyHangs  // Apply never returns

	End // one past the last
)
