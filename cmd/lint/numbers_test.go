package lint

import (
	"errors"
	"go/ast"
	"go/build"
	"go/build/constraint"
	"go/constant"
	"go/importer"
	"go/token"
	"go/types"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/urfave/cli/v3"

	"github.com/fastpaca/context-store/cmd/fastpaca/node"
)

// docNumber is a number in a table of the docs, perhaps with a name behind it: "8 MiB
// `FASTPACA_MAX_BODY_BYTES`".
var docNumber = regexp.MustCompile("([0-9]+(?:[,.][0-9]+)*)(?: (KiB|MiB|GiB|min|s)\\b)?(?: `([A-Za-z_.]+)`)?")

// unit is the factor of a named number's unit. Times are nanoseconds, as in time.Duration.
var unit = map[string]float64{"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "s": 1e9, "min": 60e9}

// TestNumbersOfDocs compares the limits in the docs, and the versions of formats, with the
// constants and the settings' defaults behind them. testdata/limits.txt names the constants of the
// limits.
func TestNumbersOfDocs(t *testing.T) {
	known := evaluateConstants(t)
	maps.Copy(known, readDefaults(t))
	unnamed := readLimitNames(t)
	for page, least := range map[string]int{"docs/limits.md": 40, "docs/deletion-reference.md": 3, "docs/developing.md": 7} {
		text, err := os.ReadFile("../../" + page)
		if err != nil {
			t.Fatal(err)
		}
		checked := 0
		check := func(name, cell string, stated []float64) {
			checked++
			checkNumber(t, known, page, name, cell, stated)
		}
		for line := range strings.Lines(string(text)) {
			cells := strings.Split(line, " | ")
			if len(cells) < 3 {
				continue
			}
			stated := numbersIn(cells[1])
			for i, m := range docNumber.FindAllStringSubmatch(cells[1], -1) {
				if m[3] != "" {
					check(m[3], cells[1], stated[i:i+1])
				}
			}
			limit := strings.TrimPrefix(cells[0], "| ")
			for _, name := range unnamed[limit] {
				check(name, cells[1], stated)
			}
			delete(unnamed, limit)
		}
		if checked < least {
			t.Errorf("only %d numbers found in %s: the pattern is broken", checked, page)
		}
	}
	for limit := range unnamed {
		t.Errorf("the manual has no row %q: update testdata/limits.txt", limit)
	}
}

// numbersIn returns the numbers of a text, in bytes or nanoseconds if they have a unit.
func numbersIn(text string) (numbers []float64) {
	for _, m := range docNumber.FindAllStringSubmatch(text, -1) {
		number, _ := strconv.ParseFloat(strings.ReplaceAll(m[1], ",", ""), 64)
		numbers = append(numbers, number*unit[m[2]])
	}
	return numbers
}

// checkNumber requires that the constant or setting name has one of the values that text states.
func checkNumber(t *testing.T, known map[string][]float64, page, name, text string, stated []float64) {
	t.Helper()
	values := known[strings.ToLower(name)]
	if len(values) == 0 {
		t.Errorf("%s relies on %s, which the product does not have: was it renamed?", page, name)
	} else if !slices.ContainsFunc(stated, func(n float64) bool { return slices.Contains(values, n) }) {
		t.Errorf("%s says %q; in the product %s is %v", page, text, name, values)
	}
}

// readLimitNames returns the names of constants by the first cell of their row in the manual.
func readLimitNames(t *testing.T) map[string][]string {
	t.Helper()
	text, err := os.ReadFile("testdata/limits.txt")
	if err != nil {
		t.Fatal(err)
	}
	names := map[string][]string{}
	for line := range strings.Lines(string(text)) {
		limit, constants, found := strings.Cut(line, " | ")
		if found {
			names[limit] = strings.Fields(constants)
		}
	}
	return names
}

// readDefaults asks the server for the defaults of its settings, by lower-case name. Times are
// milliseconds there.
func readDefaults(t *testing.T) map[string][]float64 {
	t.Helper()
	var help strings.Builder
	for _, flag := range node.Command(node.Build{}).Flags {
		help.WriteString(flag.(cli.DocGenerationFlag).GetUsage() + "\n")
	}
	found := regexp.MustCompile(`(FASTPACA_[A-Z_]+), default ([0-9]+)\n`).FindAllStringSubmatch(help.String(), -1)
	if len(found) == 0 {
		t.Fatalf("the server names no defaults:\n%s", &help)
	}
	defaults := map[string][]float64{}
	for _, m := range found {
		value, err := strconv.ParseFloat(m[2], 64)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasSuffix(m[1], "_MS") {
			value *= 1e6
		}
		defaults[strings.ToLower(m[1])] = append(defaults[strings.ToLower(m[1])], value)
	}
	return defaults
}

// evaluateConstants returns the values of the product's numeric constants by lower-case name, with
// and without the package: "maxbatch" and "body.maxbatch". So a constant may move to another
// package and be exported there. Equal names of several packages share an entry.
func evaluateConstants(t *testing.T) map[string][]float64 {
	t.Helper()
	fset, all := load(t)
	// A test built with -trimpath does not know GOROOT, which the importer needs.
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	build.Default.GOROOT = strings.TrimSpace(string(goroot))
	checker := &checker{fset: fset, files: map[string][]*ast.File{}, done: map[string]*types.Package{}, std: importer.Default()}
	for _, s := range all {
		if !s.test && forLinux(s) {
			checker.files[module+"/"+s.pkg] = append(checker.files[module+"/"+s.pkg], s.file)
		}
	}
	values := map[string][]float64{}
	for path := range checker.files {
		switch rest := strings.TrimPrefix(path, module+"/"); top(rest) {
		case "bench", "jepsen", "deploy":
			continue
		}
		pkg, err := checker.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range pkg.Scope().Names() {
			c, ok := pkg.Scope().Lookup(name).(*types.Const)
			if !ok || c.Val().Kind() != constant.Int && c.Val().Kind() != constant.Float {
				continue
			}
			value, _ := constant.Float64Val(constant.ToFloat(c.Val()))
			for _, key := range []string{strings.ToLower(name), strings.ToLower(pkg.Name() + "." + name)} {
				values[key] = append(values[key], value)
			}
		}
	}
	return values
}

// forLinux leaves out files for other systems, and those that only a tag brings in.
func forLinux(s source) bool {
	if strings.HasSuffix(s.path, "_other.go") {
		return false
	}
	for _, group := range s.file.Comments {
		for _, c := range group.List {
			if expr, err := constraint.Parse(c.Text); err == nil {
				return expr.Eval(func(tag string) bool { return tag == "linux" })
			}
		}
	}
	return true
}

// checker checks the types of the module's packages as far as their constants need it: without
// function bodies, and without most imports from outside.
type checker struct {
	fset  *token.FileSet
	files map[string][]*ast.File
	done  map[string]*types.Package
	std   types.Importer
}

// Import is what go/types calls for each import.
func (c *checker) Import(path string) (*types.Package, error) {
	if pkg := c.done[path]; pkg != nil {
		return pkg, nil
	}
	files, ours := c.files[path]
	switch {
	case path == "time" || path == "math" || path == "unsafe":
		return c.std.Import(path)
	case !ours:
		return nil, errors.New("no constant needs it")
	}
	config := types.Config{Importer: c, IgnoreFuncBodies: true, Error: func(error) {}}
	pkg, _ := config.Check(path, c.fset, files, nil) // errors are about imports that are left out
	c.done[path] = pkg
	return pkg, nil
}
