package lint

import (
	"go/ast"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// pageReference is a page in a message or a manifest, perhaps with its section: docs/deployment.md,
// docs/deployment.md#size-a-node, or docs/deployment.md, "Size a node".
var pageReference = regexp.MustCompile(`(docs/[a-z0-9-]+\.md)(?:#([a-z0-9_-]+)|, "([^"]+)")?`)

// dataLines returns the lines of a file in testdata, without comments and empty lines.
func dataLines(t *testing.T, name string) []string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool {
		return line == "" || strings.HasPrefix(line, "#")
	})
}

// TestShippedLinksLead requires every page and section that this release or the previous one
// names. Operators of both read the newest manual.
func TestShippedLinksLead(t *testing.T) {
	pages := manual(t)
	for _, link := range dataLines(t, "shipped_links.txt") {
		name, anchor, _ := strings.Cut(link, "#")
		page, exists := pages[name]
		if !exists || anchor != "" && !anchors(page)[anchor] {
			t.Errorf("a release links to %s, which the manual lacks", link)
		}
	}
}

// TestShippedLinksAreListed keeps that list complete, so that it still has a link after the message
// or the alert has changed.
func TestShippedLinksAreListed(t *testing.T) {
	listed := dataLines(t, "shipped_links.txt")
	for origin, text := range map[string]string{"the server": serverStrings(t), "deploy/": deploymentFiles(t)} {
		references := pageReference.FindAllStringSubmatch(text, -1)
		if len(references) < 10 {
			t.Errorf("only %d links found in %s: the pattern is broken", len(references), origin)
		}
		for _, m := range references {
			link, section := m[1], m[2]+m[3]
			if section != "" {
				link += "#" + anchorOf(section)
			}
			if !slices.Contains(listed, link) {
				t.Errorf("%s links to %s: add that to testdata/shipped_links.txt", origin, link)
			}
		}
	}
}

// serverStrings returns the string literals of the server and its commands, one on each line.
func serverStrings(t *testing.T) string {
	var all []string
	_, sources := serverSources(t)
	for _, s := range sources {
		ast.Inspect(s.file, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok {
				all = append(all, textOf(literal))
			}
			return true
		})
	}
	return strings.Join(all, "\n")
}

// deploymentFiles returns the text of the alerts, the dashboard, the units and the manifests.
func deploymentFiles(t *testing.T) string {
	var all []string
	err := filepath.WalkDir("../../deploy", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "testdata":
			return fs.SkipDir
		case entry.IsDir() || strings.Contains(entry.Name(), "_test."):
			return nil
		}
		text, err := os.ReadFile(path)
		all = append(all, string(text))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(all, "\n")
}
