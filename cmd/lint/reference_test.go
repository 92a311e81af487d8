package lint

import (
	"cmp"
	"flag"
	"go/ast"
	"go/token"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the generated tables of the manual")

const (
	regenerate = "go test ./cmd/lint -run Reference -update"
	// generatedMark separates the written beginning of a page from its generated rest.
	generatedMark = "<!-- Generated from the code by: " + regenerate + " -->\n"
)

// checkGenerated compares the generated part of a page with lines, or rewrites it.
func checkGenerated(t *testing.T, page string, lines []string) {
	t.Helper()
	written, generated, ok := strings.Cut(manual(t)[page], generatedMark)
	if !ok {
		t.Fatalf("%s lacks the line %s", page, generatedMark)
	}
	want := strings.Join(lines, "\n") + "\n"
	if generated == want {
		return
	}
	if *update {
		if err := os.WriteFile("../../"+page, []byte(written+generatedMark+want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	missing := slices.DeleteFunc(lines, func(line string) bool { return strings.Contains(generated, line) })
	t.Errorf("%s is out of date; run %s\n%s", page, regenerate, strings.Join(missing, "\n"))
}

// serverSources returns the files of the server, without tests, tools and clients.
func serverSources(t *testing.T) (*token.FileSet, []source) {
	fset, all := load(t)
	return fset, slices.DeleteFunc(slices.Clone(all), func(s source) bool {
		return s.test || slices.Contains([]string{"bench", "jepsen", "sdk", "e2e", "client", "examples"}, top(s.pkg))
	})
}

// textOf returns a string expression as far as the source shows it, with "…" for the other parts.
// It is empty if the expression has no literal.
func textOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // a number has no text
		return text
	case *ast.BinaryExpr:
		left, right := textOf(e.X), textOf(e.Y)
		if left != "" || right != "" {
			return cmp.Or(left, "…") + cmp.Or(right, "…")
		}
	case *ast.CallExpr:
		if lastName(e.Fun) == "Sprintf" {
			return textOf(e.Args[0])
		}
	}
	return ""
}
