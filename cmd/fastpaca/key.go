package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"

	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/urfave/cli/v3"
)

func keyCommand() *cli.Command {
	create := &cli.Command{
		Name: "new", ArgsUsage: "[NAME]", Usage: "create an API key, and its line for FASTPACA_API_KEYS_FILE",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the key in the audit log, instead of the argument"},
			&cli.StringFlag{Name: "role", Value: "write", Usage: "`ROLE` of the key: read, write or admin"},
			&cli.StringFlag{Name: "prefix", Usage: "limit the key to contexts whose id starts with `TEXT`"},
		},
		Action: newKey,
	}
	return &cli.Command{Name: "key", Usage: "manage API keys", Commands: []*cli.Command{create}}
}

// newKey prints a new API key, and then its line for the keys file.
func newKey(_ context.Context, cmd *cli.Command) error {
	name := cmp.Or(cmd.String("name"), cmd.Args().First())
	if name == "" || cmd.String("name") != "" && cmd.Args().Present() {
		return cmdline.UsageError("give the key one name, as in `fastpaca key new shop`")
	}
	secret := "fpk_" + rand.Text() + rand.Text() // the prefix lets secret scanners recognize it
	line, err := access.KeyLine(name, cmd.String("role"), cmd.String("prefix"), secret)
	if err != nil {
		return cmdline.UsageError(err.Error())
	}
	fmt.Fprintf(cmd.Writer, "%s\n%s\n", secret, line)
	fmt.Fprintln(cmd.ErrWriter, "Give the first line to the application; it is not stored anywhere. Add the second to FASTPACA_API_KEYS_FILE on every node.")
	return nil
}
