package ask

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
)

// Parse reads flags before, between and after the arguments. Behind -- there are only arguments. An
// error says in one line what is wrong, or is flag.ErrHelp. It prints nothing.
func Parse(fs *flag.FlagSet, args []string) (rest []string, err error) {
	out, usage := fs.Output(), fs.Usage
	fs.SetOutput(io.Discard)
	fs.Usage = func() {}
	defer func() {
		fs.SetOutput(out)
		fs.Usage = usage
	}()
	for {
		if err := fs.Parse(args); err != nil {
			return nil, parseError(fs, err)
		}
		left := fs.Args()
		if read := len(args) - len(left); read > 0 && args[read-1] == "--" {
			return append(rest, left...), nil
		}
		if len(left) == 0 {
			return rest, nil
		}
		rest, args = append(rest, left[0]), left[1:]
	}
}

// parseError words an error of the flag package for people.
func parseError(fs *flag.FlagSet, err error) error {
	name, unknown := strings.CutPrefix(err.Error(), "flag provided but not defined: -")
	if errors.Is(err, flag.ErrHelp) || !unknown {
		return err
	}
	name = strings.TrimPrefix(name, "-")
	if strings.ContainsAny(name, " \t\n") {
		return fmt.Errorf("unknown flag %q; write -- before a text that begins with -", "-"+name)
	}
	var all []string
	fs.VisitAll(func(f *flag.Flag) { all = append(all, f.Name) })
	near := nearest(name, all)
	if near != "" {
		near = Dashed(near)
	}
	return fmt.Errorf("unknown flag %q%s", Dashed(name), hint(near))
}

// Dashed writes the name of a flag as people do: -n, --addr.
func Dashed(name string) string {
	if len(name) == 1 {
		return "-" + name
	}
	return "--" + name
}

// ParseArgs parses flags before and after the arguments, of which there must be so many. done says
// that the command is over, with code: 0 after -h, 2 after a mistake.
func ParseArgs(fs *flag.FlagSet, args []string, count int) (rest []string, code int, done bool) {
	rest, err := Parse(fs, args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		fs.Usage()
		return nil, 0, true
	case err != nil:
	case len(rest) > count:
		err = fmt.Errorf("unexpected argument %q", rest[count])
	case len(rest) < count:
		err = errors.New("an argument is missing")
	default:
		return rest, 0, false
	}
	out := fs.Output()
	var usage strings.Builder
	fs.SetOutput(&usage)
	fs.Usage()
	fs.SetOutput(out)
	first, _, _ := strings.Cut(usage.String(), "\n")
	fmt.Fprintf(out, "%s: %v; %s\n", fs.Name(), err, first)
	return nil, 2, true
}

// Meant returns a hint if word is nearly one of all.
func Meant(word string, all []string) string { return hint(nearest(word, all)) }

func hint(near string) string {
	if near == "" {
		return ""
	}
	return fmt.Sprintf(" (did you mean %q?)", near)
}

// farthest is the number of mistakes in a word from which on it means nothing.
const farthest = 3

// nearest returns the word of all that is most like word, or "" if none is.
func nearest(word string, all []string) string {
	best, distance := "", farthest
	for _, name := range all {
		d := Edits(word, name)
		if strings.HasPrefix(name, word) && len(word) > 1 {
			d = 1
		}
		if d < distance && d < len(name) {
			best, distance = name, d
		}
	}
	return best
}

// wordMax bounds the words that Edits compares. Longer ones are no misspelt command.
const wordMax = 40

// Edits counts the letters to insert, remove, replace or swap to make b of a.
func Edits(a, b string) int {
	if len(a) > wordMax || len(b) > wordMax {
		return wordMax
	}
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		rows[i][0] = i
	}
	for j := range rows[0] {
		rows[0][j] = j
	}
	for i := 1; i <= len(a); i++ {
		for j := 1; j <= len(b); j++ {
			replaced := rows[i-1][j-1]
			if a[i-1] != b[j-1] {
				replaced++
			}
			rows[i][j] = min(replaced, rows[i-1][j]+1, rows[i][j-1]+1)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], rows[i-2][j-2]+1)
			}
		}
	}
	return rows[len(a)][len(b)]
}
