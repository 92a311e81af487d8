package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestHeadsAssignOnlyWhatTheyTest rejects an if or switch head that assigns something which its
// condition does not use. A reader takes the line for a test, and misses the assignment.
func TestHeadsAssignOnlyWhatTheyTest(t *testing.T) {
	fset, all := load(t)
	older := olderFiles(t, "heads.txt")
	for _, s := range all {
		if older[s.pkg+"/"+filepath.Base(s.path)] {
			continue
		}
		for _, hidden := range hiddenAssignments(s.file) {
			t.Errorf("%s: assign %s on a line of its own; the condition does not use it", fset.Position(hidden.Pos()), types.ExprString(hidden))
		}
	}
}

func TestHiddenAssignments(t *testing.T) {
	for statement, want := range map[string]string{
		`if err := f(); err != nil {}`:                  "",
		`if v, ok := m[k]; ok {}`:                       "",
		`if n++; n > 3 {}`:                              "",
		`if a, b := f(), g(); a < b {}`:                 "",
		`if r.left -= n; r.left < 0 {}`:                 "",
		`switch v, err := f(); { case err != nil: }`:    "",
		`switch v := f(); v.(type) {}`:                  "",
		`if r.Explain = explain; recall != nil {}`:      "r.Explain",
		`if r.a = 1; r.b > 0 {}`:                        "r.a",
		`if done, err = true, f(); err == nil {}`:       "done",
		`if v, err = f(); other {}`:                     "v",
		`if n++; full {}`:                               "n",
		`if name = x; user.name == "" {}`:               "name",
		`switch n := f(); kind { case one: use(n) }`:    "n",
		`if a {} else if count = 0; len(queue) == 0 {}`: "count",
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() {"+statement+"}", 0)
		require.NoError(t, err, statement)
		got := ""
		for _, hidden := range hiddenAssignments(file) {
			got += types.ExprString(hidden)
		}
		require.Equal(t, want, got, statement)
	}
}

// hiddenAssignments returns the variables that a head assigns but its condition does not use.
func hiddenAssignments(file *ast.File) (hidden []ast.Expr) {
	ast.Inspect(file, func(n ast.Node) bool {
		init, conditions := headOf(n)
		if init == nil {
			return true
		}
		used := expressionsIn(conditions)
		for _, targets := range assignedBy(init) {
			if !slices.ContainsFunc(targets, func(e ast.Expr) bool { return used[types.ExprString(e)] }) {
				hidden = append(hidden, targets[0])
			}
		}
		return true
	})
	return hidden
}

// headOf returns the statement before the semicolon of an if or switch, and what that then tests.
func headOf(n ast.Node) (init ast.Stmt, conditions []ast.Node) {
	switch n := n.(type) {
	case *ast.IfStmt:
		return n.Init, []ast.Node{n.Cond}
	case *ast.TypeSwitchStmt:
		return n.Init, []ast.Node{n.Assign}
	case *ast.SwitchStmt:
		if n.Tag != nil {
			conditions = append(conditions, n.Tag)
		}
		for _, clause := range n.Body.List {
			for _, e := range clause.(*ast.CaseClause).List {
				conditions = append(conditions, e)
			}
		}
		return n.Init, conditions
	}
	return nil, nil
}

// assignedBy returns the targets of each value in a statement. The results of one call, such as
// "v, err", belong together: it is enough that the condition uses one of them.
func assignedBy(statement ast.Stmt) (groups [][]ast.Expr) {
	switch s := statement.(type) {
	case *ast.IncDecStmt:
		return [][]ast.Expr{{s.X}}
	case *ast.AssignStmt:
		if len(s.Rhs) == 1 {
			return [][]ast.Expr{s.Lhs}
		}
		for _, target := range s.Lhs {
			groups = append(groups, []ast.Expr{target})
		}
	}
	return groups
}

// expressionsIn returns the text of every expression in nodes.
func expressionsIn(nodes []ast.Node) map[string]bool {
	found := map[string]bool{}
	var visit func(ast.Node) bool
	visit = func(n ast.Node) bool {
		if e, is := n.(ast.Expr); is {
			found[types.ExprString(e)] = true
		}
		if selector, is := n.(*ast.SelectorExpr); is {
			ast.Inspect(selector.X, visit) // the name of a field is no variable
			return false
		}
		return true
	}
	for _, n := range nodes {
		ast.Inspect(n, visit)
	}
	return found
}

// olderFiles lists what is excused in a file of testdata, one name a line. The lists only shrink: a
// name that no longer needs its excuse must go.
func olderFiles(t *testing.T, list string) map[string]bool {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", list))
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for name := range strings.FieldsSeq(string(text)) {
		names[name] = true
	}
	return names
}
