package cmdline

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v3"
)

// helpColumns is the width at which the descriptions of flags wrap.
const helpColumns = 100

const rootHelp = `fastpaca stores every message of every LLM conversation, and returns the part that fits the budget.
{{range .VisibleCategories}}
{{or .Name "usage"}}:
{{range .VisibleCommands}}{{range or .VisibleCommands (list .)}}  {{.FullName}} {{.ArgsUsage}}	{{.Usage}}
{{end}}{{end}}{{end}}
"fastpaca help COMMAND" explains a command, "fastpaca help completion" sets up shell completion.
`

// commandHelp explains a command, or each command of a group such as wal.
const commandHelp = `{{range or .VisibleCommands (list .)}}usage: {{.FullName}} [flags]{{with .ArgsUsage}} {{.}}{{end}}

{{capitalize .Usage}}.
{{with .Description}}{{.}}
{{end}}
{{range .VisibleFlags}}  {{wrap (twoLines .String) 8}}
{{end}}{{end}}`

func init() {
	cli.CommandHelpTemplate = commandHelp
	cli.SubcommandHelpTemplate = commandHelp
	cli.HelpPrinter = func(w io.Writer, template string, data any) {
		cli.HelpPrinterCustom(w, template, data, map[string]any{
			"wrapAt":     func() int { return helpColumns },
			"list":       func(cmd *cli.Command) []*cli.Command { return []*cli.Command{cmd} },
			"capitalize": func(s string) string { return strings.ToUpper(s[:1]) + s[1:] },
			"twoLines":   twoLines,
		})
	}
}

// twoLines puts the description of a flag below its name. The library calls a value "string" unless
// the description names it, which would mislead for the server's numbers.
func twoLines(flag string) string {
	name, description, _ := strings.Cut(flag, "\t")
	return strings.ReplaceAll(name, " string", " VALUE") + "\n" + description
}

func helpCommand() *cli.Command {
	return &cli.Command{
		Name: "help", Aliases: []string{"-h", "-help", "--help"}, ArgsUsage: "[COMMAND...]",
		Usage: "list the commands, or explain one", Hidden: true, SkipFlagParsing: true,
		Action: func(_ context.Context, help *cli.Command) error {
			root, words := help.Root(), help.Args().Slice()
			words = slices.DeleteFunc(words, func(word string) bool { return strings.HasPrefix(word, "-") })
			if len(words) == 0 {
				return cli.ShowRootCommandHelp(root)
			}
			cmd, _ := find(root, words)
			if cmd == root {
				return unknownCommand(root, words[0])
			}
			return cli.ShowSubcommandHelp(cmd)
		},
	}
}
