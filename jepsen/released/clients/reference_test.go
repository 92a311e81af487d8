package clients

import (
	"flag"
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/e2e/script"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write "+referencePage)

const referencePage = "docs/client-reference.md"

// generatedEnd separates the tables of methods from the written sections after them.
const generatedEnd = "\n<!-- The sections above are generated. -->\n"

const referenceHead = `# Client reference

The methods of the three [clients](clients.md), with signatures generated from their source. The [API reference](api.md) explains the
options and results. A conversation's class is ` + "`Context`, or `Conversation`" + ` in Go. For asyncio, Python has ` + "`AsyncClient`" + `, with the
same methods as ` + "`Client`" + `.
`

// languages are the columns of the reference.
var languages = []string{"TypeScript", "Python", "Go"}

// TestReference keeps the manual's list of methods equal to the clients' source.
//
// reference.txt lays out the page. It has a heading for each class: the client, a conversation and
// a draft. Each line below one is a task, and the methods that do it in each language, or "-".
func TestReference(t *testing.T) {
	ts := func(file string) string { return source(t, "sdk/typescript/src/"+file) }
	py := func(file string) string { return source(t, "sdk/python/src/fastpaca/"+file) }
	listed := [][]string{
		output(t, "node", filepath.Join(script.Install(t), "reference.js"),
			ts("client.ts"), "FastpacaClient", ts("context.ts"), "Context", ts("draft.ts"), "Draft"),
		output(t, script.Python(t), "-B", "reference.py",
			py("_client.py"), "AsyncClient", py("_context.py"), "AsyncContext", py("_draft.py"), "AsyncDraft"),
		goMethods(t, source(t, "client"), "Client", "Conversation", "Draft"),
	}
	layout, err := os.ReadFile("reference.txt")
	require.NoError(t, err)
	page := referenceHead
	for class, section := range strings.Split(string(layout), "## ")[1:] {
		var calls []map[string]string
		for _, methods := range listed {
			calls = append(calls, callsOfClass(t, methods, class))
		}
		page += table(t, section, calls)
	}

	current, err := os.ReadFile(source(t, referencePage))
	require.NoError(t, err)
	_, prose, found := strings.Cut(string(current), generatedEnd)
	require.True(t, found, "%s lacks the line %q", referencePage, generatedEnd)
	page += generatedEnd + prose

	if *update {
		require.NoError(t, os.WriteFile(source(t, referencePage), []byte(page), 0o644))
	}
	written, err := os.ReadFile(source(t, referencePage))
	require.NoError(t, err)
	require.Equal(t, page, string(written), "run FASTPACA_TEST_ALL=1 go test ./jepsen/released/clients -run TestReference -update")
}

// callsOfClass returns the calls of a lister's nth class by method name. A line of methods has the
// class, the call and its comment.
func callsOfClass(t *testing.T, methods []string, n int) map[string]string {
	var classes []string
	calls := map[string]string{}
	for _, line := range methods {
		fields := strings.Split(line, "\t")
		require.Len(t, fields, 3, line)
		class, call, comment := fields[0], fields[1], fields[2]
		require.NotEmpty(t, comment, "%s of %s needs a comment", call, class)
		if !slices.Contains(classes, class) {
			classes = append(classes, class)
		}
		if slices.Index(classes, class) == n {
			name, _, _ := strings.Cut(call, "(")
			calls[name] = call
		}
	}
	return calls
}

// table renders a section of reference.txt with the calls of each language. Every call must be in
// exactly one row.
func table(t *testing.T, section string, calls []map[string]string) string {
	heading, rows, _ := strings.Cut(section, "\n")
	text := fmt.Sprintf("\n## %s\n\n| to | %s |\n| --- | --- | --- | --- |\n", heading, strings.Join(languages, " | "))
	for row := range strings.Lines(rows) {
		cells := strings.Split(strings.TrimSpace(row), " | ")
		require.Len(t, cells, 1+len(languages), row)
		text += "| " + cells[0] + " |"
		for i, cell := range cells[1:] {
			var shown []string
			for name := range strings.FieldsSeq(strings.TrimPrefix(cell, "-")) {
				require.Contains(t, calls[i], name, "reference.txt, %s: %s has no such method, or it is listed twice", heading, languages[i])
				shown = append(shown, " `"+calls[i][name]+"`")
				delete(calls[i], name)
			}
			text += strings.Join(shown, ",") + " |"
		}
		text += "\n"
	}
	for i, left := range calls {
		require.Empty(t, left, "add these methods of %s to reference.txt, under %q", languages[i], heading)
	}
	return text
}

// goMethods lists the methods of types in the package in dir, as the other listers do.
func goMethods(t *testing.T, dir string, types ...string) (methods []string) {
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	fset := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		file, err := parser.ParseFile(fset, name, nil, parser.ParseComments)
		require.NoError(t, err)
		files = append(files, file)
	}
	pkg, err := doc.NewFromFiles(fset, files, "client")
	require.NoError(t, err)
	for _, typ := range pkg.Types {
		if !slices.Contains(types, typ.Name) {
			continue
		}
		for _, m := range typ.Methods {
			var parameters []string
			for _, field := range m.Decl.Type.Params.List {
				for _, name := range field.Names {
					parameters = append(parameters, name.Name)
				}
			}
			comment := strings.TrimPrefix(strings.Join(strings.Fields(m.Doc), " "), m.Name+" ")
			methods = append(methods, fmt.Sprintf("%s\t%s(%s)\t%s", typ.Name, m.Name, strings.Join(parameters, ", "), comment))
		}
	}
	return methods
}
