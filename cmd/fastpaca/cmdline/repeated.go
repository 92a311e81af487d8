package cmdline

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"
)

// The library keeps the last value of a repeated flag, and says nothing. Here, a flag that names what
// a command restores or erases either collects its values or has the validator Once. For the others,
// which wrappers and aliases may override on purpose, warnOfDropped prints a warning.

// Once returns a validator that rejects a second, different value.
func Once() func(string) error {
	var first *string
	return func(value string) error {
		if first != nil && *first != value {
			return fmt.Errorf("it is already %q; give it once", *first)
		}
		first = &value
		return nil
	}
}

// warnOfDropped names each flag of a client command that drops a value. words are the result of
// flagsFirst. It prints no value, since one may be a key.
func warnOfDropped(w io.Writer, cmd *cli.Command, words []string) {
	if !takesValue(cmd, "addr") {
		return // the standard error of a server is its log
	}
	given := map[string]string{}
	for i := 0; i+1 < len(words) && words[i] != "--"; i++ {
		name, value, hasValue := strings.Cut(strings.TrimPrefix(words[i], "--"), "=")
		if !takesValue(cmd, name) {
			continue
		}
		if !hasValue {
			i++
			value = words[i]
		}
		earlier, repeated := given[name]
		if repeated && earlier != value && !seesEachValue(cmd, name) {
			fmt.Fprintf(w, "%s: warning: %s has several values, and only the last one counts\n", cmd.FullName(), Dashed(name))
		}
		given[name] = value
	}
}

// seesEachValue reports whether a flag collects or rejects further values by itself.
func seesEachValue(cmd *cli.Command, name string) bool {
	return slices.ContainsFunc(cmd.Flags, func(f cli.Flag) bool {
		switch f := f.(type) {
		case *cli.StringSliceFlag:
			return f.Name == name
		case *cli.StringFlag:
			return f.Name == name && (f.Validator != nil || f.OnlyOnce)
		}
		return false
	})
}
