// Package shellword quotes the ids in commands that messages suggest. Users choose those ids, and
// operators paste the commands.
package shellword

import (
	"regexp"
	"strings"
)

var plain = regexp.MustCompile(`^[\w.:@-]+$`)

// Quote returns text as one word of a POSIX shell.
func Quote(text string) string {
	if plain.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
