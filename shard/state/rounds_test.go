package state

import "testing"

// rounds returns all, or a twelfth of it with -short.
func rounds(all int) int {
	if testing.Short() {
		return (all + 11) / 12
	}
	return all
}
