package lint

import (
	"go/ast"
	"go/types"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestApplyReadsFrozenParts: if the state machine could reach the reading of parts that is still
// being developed, one more part type would make the replicas of two builds diverge.
func TestApplyReadsFrozenParts(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"/shard/state").Output()
	if err != nil {
		t.Fatal(err)
	}
	deps := strings.Fields(string(out))
	if !slices.Contains(deps, module+"/shard/state/legacy/message") {
		t.Fatalf("the list of dependencies is incomplete: %s", deps)
	}
	for _, live := range []string{"internal/message", "window"} {
		if slices.Contains(deps, module+"/"+live) {
			t.Errorf("shard/state depends on %s", live)
		}
	}
}

// TestOnlyLegacyFilesReachTheOldSelectors: outside the files legacy_*.go, the state machine uses
// neither the frozen selectors nor their reading of parts. The one way there is Machine.keeper,
// below state machine version 4.
func TestOnlyLegacyFilesReachTheOldSelectors(t *testing.T) {
	// What other files may name of those files, and where. The types only reserve memory.
	allowed := map[string][]string{
		"legacyKeeper":   {"keeper.go"},
		"legacyScratch":  {"machine.go"},
		"previewWorkMax": {"preview.go"},
		"cleanMark":      nil,
	}
	fset, all := load(t)
	isLegacy := func(s source) bool { return strings.HasPrefix(filepath.Base(s.path), "legacy_") }
	declared := map[string]bool{}
	var others []source
	for _, s := range all {
		switch {
		case s.test || s.pkg != "shard/state" && s.pkg != "shard/state/tally":
		case isLegacy(s):
			addDeclared(declared, s.file)
		default:
			others = append(others, s)
		}
	}
	if !declared["()trimReversibly"] || !declared["factReader"] {
		t.Fatalf("the legacy files were not found: %v", declared)
	}
	for _, s := range others {
		for _, imp := range s.file.Imports {
			if strings.Contains(imp.Path.Value, "/legacy") {
				t.Errorf("%s imports %s", s.path, imp.Path.Value)
			}
		}
		if s.pkg != "shard/state" {
			continue
		}
		eachUse(s.file, func(name string, at ast.Node) {
			files, listed := allowed[name]
			may := listed && (files == nil || slices.Contains(files, filepath.Base(s.path)))
			if declared[name] && !may {
				t.Errorf("%s uses %s of a legacy file: go through the keeper", fset.Position(at.Pos()), name)
			}
		})
	}
}

// addDeclared adds the names by which other files could reach into file: its types, constants and
// functions, the fields of legacyScratch, and its methods on the types of other files.
func addDeclared(names map[string]bool, file *ast.File) {
	shared := []string{"Machine", "View", "Ext", "Config", "Message"}
	for _, decl := range file.Decls {
		switch d := decl.(type) {
		case *ast.FuncDecl:
			if d.Recv == nil {
				names[d.Name.Name] = true
			} else if slices.Contains(shared, strings.TrimPrefix(types.ExprString(d.Recv.List[0].Type), "*")) {
				names["()"+d.Name.Name] = true
			}
		case *ast.GenDecl:
			ast.Inspect(d, func(n ast.Node) bool {
				switch spec := n.(type) {
				case *ast.TypeSpec:
					names[spec.Name.Name] = true
					return spec.Name.Name == "legacyScratch"
				case *ast.ValueSpec:
					names[spec.Names[0].Name] = true
					return false
				case *ast.Field:
					names["m."+spec.Names[0].Name] = true
				}
				return true
			})
		}
	}
}

// eachUse calls f for each name that file uses without declaring it: "x" for a name of the package,
// "()x" for a call of a method, and "m.x" for a field of a machine or of its keeper.
func eachUse(file *ast.File, f func(name string, at ast.Node)) {
	local := map[string]bool{}
	var names []*ast.Ident
	var visit func(n ast.Node) bool
	visit = func(n ast.Node) bool {
		switch x := n.(type) {
		case *ast.CallExpr:
			if method, is := x.Fun.(*ast.SelectorExpr); is {
				f("()"+method.Sel.Name, x)
			}
		case *ast.SelectorExpr:
			if of := types.ExprString(x.X); of == "m" || of == "k" {
				f("m."+x.Sel.Name, x)
			}
			ast.Inspect(x.X, visit)
			return false
		case *ast.KeyValueExpr:
			ast.Inspect(x.Value, visit)
			return false
		case *ast.Field:
			for _, name := range x.Names {
				local[name.Name] = true
			}
		case *ast.AssignStmt:
			for _, left := range x.Lhs {
				local[types.ExprString(left)] = true
			}
		case *ast.Ident:
			names = append(names, x)
		}
		return true
	}
	ast.Inspect(file, visit)
	for _, name := range names {
		if !local[name.Name] {
			f(name.Name, name)
		}
	}
}
