package cli

import (
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
)

// help prints the list of commands, or the help of one.
func help(p *Program, args []string, stdout, stderr io.Writer) int {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		fmt.Fprint(stdout, Usage(p))
		return 0
	}
	if args[0] == "help" || args[0] == "completion" {
		fmt.Fprint(stdout, completionHelp)
		return 0
	}
	if !slices.Contains(names(p), args[0]) {
		fmt.Fprintf(stderr, "fastpaca help: unknown command %q%s; `fastpaca help` lists the commands\n", args[0], ask.Meant(args[0], names(p)))
		return 2
	}
	if args[0] == "wal" {
		args = []string{"wal", "dump"}
	}
	return p.Run(append(slices.Clone(args), "-h"), stdout, stdout)
}

// Usage is the list of all commands.
func Usage(p *Program) string {
	var b strings.Builder
	b.WriteString(p.Usage + "\nconversations:\n")
	for _, cmd := range commands() {
		fmt.Fprintf(&b, "  fastpaca %-20s %s\n", strings.TrimSpace(cmd.name+" "+cmd.args), cmd.about)
	}
	b.WriteString("\n`fastpaca help COMMAND` explains a command, `fastpaca help completion` sets up shell completion.\n")
	return b.String()
}

func (cmd *command) help(w io.Writer, fs *flag.FlagSet) {
	fmt.Fprintf(w, "usage: fastpaca %s\n\n%s.\n", cmd.usage(), strings.ToUpper(cmd.about[:1])+cmd.about[1:])
	if cmd.more != "" {
		fmt.Fprintf(w, "%s\n", cmd.more)
	}
	fmt.Fprintln(w)
	fs.VisitAll(func(f *flag.Flag) {
		value, about := flag.UnquoteUsage(f)
		if f.DefValue != "" && f.DefValue != "0" && f.DefValue != "false" {
			about += " (default " + f.DefValue + ")"
		}
		fmt.Fprintf(w, "  %s\n", strings.TrimSpace(ask.Dashed(f.Name)+" "+value))
		for _, l := range wrap(about, plainColumns-8, 0) {
			fmt.Fprintf(w, "        %s\n", l)
		}
	})
}
