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

	"github.com/fastpaca/context-store/sdk/script"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "write "+referencePage)

const referencePage = "docs/client-reference.md"

const referenceHead = `# Client reference

The methods of the three [clients](clients.md), generated from their source, where your editor shows the options and results.
Python's ` + "`Client`, `Context` and `Draft`" + ` have the same methods as the asyncio classes below, without ` + "`await`" + `.
`

// TestReference keeps the manual's list of methods equal to the clients' source.
func TestReference(t *testing.T) {
	ts := func(file string) string { return source(t, "sdk/typescript/src/"+file) }
	py := func(file string) string { return source(t, "sdk/python/src/fastpaca/"+file) }
	page := referenceHead
	page += section(t, "TypeScript", output(t, "node", filepath.Join(script.Install(t), "reference.js"),
		ts("client.ts"), "FastpacaClient", ts("context.ts"), "Context", ts("draft.ts"), "Draft"))
	page += section(t, "Python", output(t, script.Python(t), "-B", "reference.py",
		py("_client.py"), "AsyncClient", py("_context.py"), "AsyncContext", py("_draft.py"), "AsyncDraft"))
	page += section(t, "Go", goMethods(t, source(t, "client"), "Client", "Conversation", "Draft"))

	if *update {
		require.NoError(t, os.WriteFile(source(t, referencePage), []byte(page), 0o644))
	}
	written, err := os.ReadFile(source(t, referencePage))
	require.NoError(t, err)
	require.Equal(t, page, string(written), "run FASTPACA_TEST_ALL=1 go test ./jepsen/released/clients -run TestReference -update")
}

// section returns a table for each class. A line has the class, the call and its comment.
func section(t *testing.T, language string, methods []string) string {
	require.Greater(t, len(methods), 20, "the lister of %s is broken", language)
	text, class := "\n## "+language+"\n", ""
	for _, line := range methods {
		fields := strings.Split(line, "\t")
		require.Len(t, fields, 3, line)
		require.NotEmpty(t, fields[2], "%s of %s in %s needs a comment", fields[1], fields[0], language)
		if fields[0] != class {
			class = fields[0]
			text += fmt.Sprintf("\n| `%s` | |\n| --- | --- |\n", class)
		}
		sentence, _, _ := strings.Cut(fields[2], ". ")
		text += fmt.Sprintf("| `%s` | %s. |\n", fields[1], strings.ReplaceAll(strings.TrimSuffix(sentence, "."), "|", `\|`))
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
