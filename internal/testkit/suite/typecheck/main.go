// Command typecheck reports the compile errors that the current module and its tests have on another
// operating system:
//
//	typecheck darwin
//
// It generates no code, and so takes a fraction of the time of go vet or go build.
package main

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"log"
	"os"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: typecheck GOOS")
	}
	dir, err := os.Getwd()
	if err != nil {
		log.Fatal(err)
	}
	if err := check(dir, os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

// check returns the errors of the packages in and below dir.
func check(dir, goos string) error {
	ours, err := packages.Load(&packages.Config{
		// With NeedDeps, dependencies are read from source instead of being compiled.
		Mode:  packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedSyntax | packages.NeedTypes,
		Dir:   dir,
		Env:   append(os.Environ(), "GOOS="+goos),
		Tests: true,
		ParseFile: func(files *token.FileSet, name string, source []byte) (*ast.File, error) {
			file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
			if err == nil && !strings.HasPrefix(name, dir) {
				dropBodies(file)
			}
			return file, err
		},
	}, "./...")
	if err != nil {
		return err
	}
	var errs []error
	for _, p := range ours {
		if strings.HasSuffix(p.ID, ".test") {
			continue // the generated main package of a test, which lies outside dir
		}
		for _, e := range p.Errors {
			errs = append(errs, e)
		}
	}
	return errors.Join(errs...)
}

// dropBodies leaves what importers of a file need.
func dropBodies(file *ast.File) {
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}
}
