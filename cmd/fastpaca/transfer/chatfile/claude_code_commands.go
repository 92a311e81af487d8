package chatfile

import (
	"regexp"
	"slices"
)

// commandTag begins the entries for a slash command, a shell command, a "#" note for the memory, and their output.
var commandTag = regexp.MustCompile(`^\s*<(command-(name|message)|local-command-std(out|err)|bash-(input|stdout|stderr)|user-memory-input)>`)

// isCommand reports whether the content of a user's entry is a command or its output.
func isCommand(content value) bool {
	if !content.is('[') {
		return commandTag.MatchString(content.text())
	}
	for _, block := range content.list() {
		if commandTag.MatchString(block.object().get("text").text()) {
			return true
		}
	}
	return false
}

// withLocalCommands returns a copy in which no local command looks like a rewind. Parents must come first.
func (l claudeCodeLog) withLocalCommands() claudeCodeLog {
	l = slices.Clone(l)
	parents := l.links()
	// A command that the model replies to, such as /review, is a prompt, and can replace another.
	hasReply := make([]bool, len(l))
	for i, e := range slices.Backward(l) {
		leadsToReply := e.speaker == speakerAssistant || hasReply[i] && !e.typed
		if leadsToReply && parents[i] >= 0 {
			hasReply[parents[i]] = true
		}
	}
	var previous uint64 // the id of the last entry that has one
	for i := range l {
		e := &l[i]
		e.local = (e.command || e.notice) && !hasReply[i]
		if e.command && parents[i] >= 0 && l[parents[i]].notice {
			// Version 1.0 logs its notice about local commands once, and makes it the parent of them all.
			e.parent = previous
		}
		if e.ids[0] != 0 {
			previous = e.ids[0]
		}
	}
	return l
}
