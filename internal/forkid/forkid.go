// Package forkid reads the ids of the gateway's forks, which package family describes.
package forkid

import (
	"regexp"
	"strconv"
	"strings"
)

// Infix separates the id of a root from the suffix of its fork.
const Infix = "~fork-"

// Mark is the metadata field that every fork has.
const Mark = "gateway_fork"

var pattern = regexp.MustCompile(`^(.+)` + Infix + `([0-9]{1,15})-[0-9a-f]{12}$`)

// Parse returns the id and the creation time of a fork's root. ok is false for any other id, also for
// that of a legacy fork.
func Parse(id string) (root string, createdMs int64, ok bool) {
	if !strings.Contains(id, Infix) {
		return "", 0, false
	}
	m := pattern.FindStringSubmatch(id)
	if m == nil {
		return "", 0, false
	}
	createdMs, _ = strconv.ParseInt(m[2], 10, 64) // it has at most 15 digits
	return m[1], createdMs, true
}
