package lint

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"
)

const columnsMax = 100 // of a line with a comment, with tabs of 4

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

// excused fails for each name that breaks a rule without being on the list, and for each that is on
// it in vain.
func excused(t *testing.T, list string, broken map[string]string) {
	t.Helper()
	older := olderFiles(t, list)
	for name, where := range broken {
		if !older[name] {
			t.Errorf("%s", where)
		}
	}
	for name := range older {
		if broken[name] == "" {
			t.Errorf("%s keeps the rule now: take it off testdata/%s", name, list)
		}
	}
}

// TestCommentsFitTheScreen wants comments within columnsMax.
func TestCommentsFitTheScreen(t *testing.T) {
	fset, all := load(t)
	broken := map[string]string{}
	for _, s := range all {
		text, err := os.ReadFile(s.path)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(string(text), "\n")
		name := s.pkg + "/" + filepath.Base(s.path)
		for _, group := range s.file.Comments {
			for _, c := range group.List {
				from, to := fset.Position(c.Pos()), fset.Position(c.End())
				for n := from.Line; n <= to.Line; n++ {
					line := strings.ReplaceAll(lines[n-1], "\t", "    ")
					if utf8.RuneCountInString(line) > columnsMax && !strings.Contains(line, "://") && !strings.Contains(line, "//go:") {
						from.Line = n
						broken[name] = from.String() + ": the line with this comment is longer than 100 columns"
					}
				}
			}
		}
	}
	excused(t, "wide.txt", broken)
}
