package lint

import (
	"go/ast"
	"strings"
	"testing"
)

// TestOneDoorToTheStore: a rule about calls to the store holds everywhere only while one package makes them.
func TestOneDoorToTheStore(t *testing.T) {
	fset, all := load(t)
	seen := 0
	for _, s := range all {
		if s.test || top(s.pkg) != "feature" && top(s.pkg) != "httpd" {
			continue
		}
		seen++
		mayBuildRequests := top(s.pkg) == "httpd" || strings.HasPrefix(s.pkg, "feature/core")
		ast.Inspect(s.file, func(n ast.Node) bool {
			selector, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			at := fset.Position(n.Pos())
			switch lastName(selector.X) + "." + selector.Sel.Name {
			case "client.Client", "client.Request":
				t.Errorf("%s: call the store through feature/core, and not through the public client", at)
			case "context.WithValue":
				t.Errorf("%s: pass a parameter, or add a field to feature.Caller", at)
			case "core.Request", "core.Transport", "core.New":
				if !mayBuildRequests {
					t.Errorf("%s: add a method to feature/core, and call it on the caller's store", at)
				}
			}
			return true
		})
	}
	if seen == 0 {
		t.Fatal("no file of feature or httpd was checked")
	}
}
