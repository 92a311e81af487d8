package lint

import (
	"go/ast"
	"slices"
	"strings"
	"testing"
)

// belowApply are the packages that the state machine and the selector run. A loop that does not end
// there stops every replica at every start, or every read of a context.
var belowApply = []string{"shard/state", "shard/state/legacy", "shard/state/legacy/message", "shard/state/tally", "ring", "window", "window/selector", "internal/message", "internal/jsonscan"}

// TestLoopsBelowApplyAreBounded wants a loop there to have a condition, or a comment right above it
// that begins with "Bounded" and says why it ends.
func TestLoopsBelowApplyAreBounded(t *testing.T) {
	fset, all := load(t)
	loops := 0
	for _, s := range all {
		if s.test || !slices.Contains(belowApply, s.pkg) {
			continue
		}
		explained := map[int]bool{} // by the line after the comment
		for _, group := range s.file.Comments {
			if slices.ContainsFunc(group.List, func(c *ast.Comment) bool { return strings.HasPrefix(c.Text, "// Bounded") }) {
				explained[fset.Position(group.End()).Line+1] = true
			}
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			if loop, is := n.(*ast.ForStmt); is {
				loops++
				if at := fset.Position(loop.Pos()); loop.Cond == nil && !explained[at.Line] {
					t.Errorf(`%s: give this loop a condition, or a comment "// Bounded: ..." that says why it ends`, at)
				}
			}
			return true
		})
	}
	if loops < 100 {
		t.Fatalf("only %d loops were checked", loops)
	}
}
