package shard

// task is work on the files of a group that lasts longer than one pass of its loop.
type task uint16

const (
	taskSnapshot task = 1 << iota // a snapshot is queued, captured, written, or being installed
	taskSpill                     // old messages are queued for a history file, or leave memory
	taskHistory                   // history files are written, merged, trimmed or erased from
	taskCompact                   // files of idle contexts are compacted
	taskHeal                      // corrupt data is fetched from another replica
	taskReceive                   // a snapshot and its history arrive from the leader
	taskForget                    // the group's files are removed
	taskErase                     // files that have purged contexts are removed

	// taskFailed never ends, and keeps all others from beginning: the group's machine no longer
	// matches its files (fault.go).
	taskFailed
	// taskUnloaded is taskFailed for a snapshot that could not be loaded (parts_damage.go). It admits
	// taskForget, and ends when that has removed the snapshot.
	taskUnloaded
)

// tasksApart lists, for each task, those that must have ended before it begins.
//
// Arriving data (taskHeal, taskReceive) takes as long as the other end likes. So nothing that all
// groups of the node wait for, as the spiller's work, begins beside it. Which records of idle
// contexts are live must not change beside taskCompact and taskErase.
var tasksApart = map[task]task{
	taskSnapshot: taskSnapshot | taskCompact | taskReceive | taskForget | taskErase,
	taskSpill:    taskSpill | taskHeal | taskReceive | taskForget,
	taskHistory:  taskHistory | taskHeal | taskReceive | taskForget | taskErase,
	taskCompact:  taskSnapshot | taskCompact | taskHeal | taskReceive | taskForget | taskErase,
	taskHeal:     taskHistory | taskCompact | taskHeal | taskReceive | taskForget | taskErase,
	taskReceive:  taskSnapshot | taskHistory | taskCompact | taskHeal | taskReceive | taskForget | taskErase,
	taskForget:   taskSnapshot | taskSpill | taskHistory | taskCompact | taskHeal | taskReceive | taskForget | taskErase,
	taskErase:    taskSnapshot | taskHistory | taskCompact | taskHeal | taskReceive | taskForget | taskErase,
}

// tasks are the tasks under way on one group. They belong to its loop.
type tasks struct{ under task }

// begin begins t unless one of those that it must wait for is under way; then it returns false.
func (s *tasks) begin(t task) bool {
	if s.any(tasksApart[t]|taskFailed) || s.any(taskUnloaded) && t != taskForget {
		return false
	}
	s.under |= t
	return true
}

func (s *tasks) end(t task) { s.under &^= t }

// any says whether one of the tasks in t is under way.
func (s *tasks) any(t task) bool { return s.under&t != 0 }
