package main

import (
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"

	"github.com/fastpaca/context-store/httpd/access"
)

const keyUsage = "usage: fastpaca key new [--role read|write|admin] [--prefix PREFIX] NAME"

// key runs `fastpaca key new`. It prints a new API key, and then its line for the keys file.
func key(args []string, stdout, stderr io.Writer) int {
	fs := flag.NewFlagSet("key new", flag.ContinueOnError)
	fs.SetOutput(stderr)
	name := fs.String("name", "", "name of the key in the audit log, instead of the argument")
	role := fs.String("role", "write", "read, write or admin")
	prefix := fs.String("prefix", "", "limit the key to contexts whose id starts with this")
	fs.Usage = func() {
		fmt.Fprintln(stderr, keyUsage)
		fs.PrintDefaults()
	}
	isNew := len(args) > 0 && args[0] == "new"
	if isNew {
		args = args[1:]
	}
	err := fs.Parse(args)
	if err == nil && fs.NArg() > 0 && *name == "" { // flags may follow the name
		*name = fs.Arg(0)
		err = fs.Parse(fs.Args()[1:])
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err != nil:
		return 2
	case !isNew || *name == "" || fs.NArg() > 0:
		fs.Usage()
		return 2
	}
	secret := "fpk_" + rand.Text() + rand.Text() // the prefix lets secret scanners recognize it
	line, err := access.KeyLine(*name, *role, *prefix, secret)
	if err != nil {
		fmt.Fprintf(stderr, "fastpaca key new: %v\n", err)
		return 2
	}
	fmt.Fprintf(stdout, "%s\n%s\n", secret, line)
	fmt.Fprintln(stderr, "Give the first line to the application; it is not stored anywhere. Add the second to FASTPACA_API_KEYS_FILE on every node.")
	return 0
}
