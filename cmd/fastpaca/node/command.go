package node

import (
	"context"

	"github.com/urfave/cli/v3"
)

// Command returns the command server, with a flag for each setting.
func Command(build Build) *cli.Command {
	flags := []cli.Flag{&cli.StringFlag{Name: "port", Usage: "`PORT` to listen on, instead of the port of --listen"}}
	for _, row := range table() {
		// load applies the variable and the default, since its errors say where a value came from.
		flag := &cli.StringFlag{Name: row.flag, Usage: row.help + "\n" + row.env}
		if row.def != "" {
			flag.Usage += ", default " + row.def
		}
		if row.flag == "raft-data-dir" {
			flag.Aliases = []string{"data-dir"}
		}
		flags = append(flags, flag)
	}
	return &cli.Command{
		Name: "server", Usage: "run a node", Flags: flags,
		Description: "Every setting is a flag and an environment variable; the flag takes precedence.",
		Action: func(_ context.Context, cmd *cli.Command) error {
			return Run(build, givenFlags(cmd), cmd.ErrWriter)
		},
	}
}

// givenFlags returns the flags of the command line, by name.
func givenFlags(cmd *cli.Command) map[string]string {
	given := map[string]string{}
	for _, name := range cmd.LocalFlagNames() {
		given[name] = cmd.String(name)
	}
	return given
}
