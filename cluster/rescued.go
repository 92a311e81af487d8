package cluster

import (
	"path/filepath"
	"strings"

	"github.com/fastpaca/context-store/shard"
)

// A rescue leaves the old files in a folder of the data directory, where no purge erases anything. So a
// node does not report that its files are clean until the operator has deleted that folder.

// rescueFolders returns the names of those folders.
func (n *Node) rescueFolders() []string { return shard.RescueFolders(n.opt.Dir.Path) }

// rescueWarnings returns a warning for each of them.
func (n *Node) rescueWarnings() (warnings []string) {
	for _, name := range n.rescueFolders() {
		warnings = append(warnings, "no purge finishes until you delete "+filepath.Join(n.opt.Dir.Path, name)+", which has the files from before a rescue")
	}
	return warnings
}

// withRescueFolders returns this node's name for a receipt, which so says what it waits for.
func (n *Node) withRescueFolders(name string) string {
	folders := n.rescueFolders()
	if len(folders) == 0 {
		return name
	}
	return name + " (" + strings.Join(folders, ", ") + ")"
}
