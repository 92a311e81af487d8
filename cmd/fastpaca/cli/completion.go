package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/urfave/cli/v3"
)

// CompletionCommands returns the command that prints a shell's script, and the command that the
// scripts call. tree returns a new tree of all commands.
func CompletionCommands(tree func(stdout, stderr io.Writer) *cli.Command) []*cli.Command {
	script := &cli.Command{
		Name: "completion", ArgsUsage: "SHELL", Usage: "print a script that completes commands, flags, server names and conversation ids",
		Description: `
  bash   echo 'source <(fastpaca completion bash)' >>~/.bashrc
  zsh    echo 'source <(fastpaca completion zsh)' >>~/.zshrc     (after compinit)
  fish   fastpaca completion fish >~/.config/fish/completions/fastpaca.fish`,
		Action: printScript,
	}
	candidates := &cli.Command{
		Name: "__complete", Usage: "print the candidates for the last word", Hidden: true, SkipFlagParsing: true,
		Action: func(_ context.Context, cmd *cli.Command) error {
			return complete(tree(cmd.Writer, io.Discard), cmd.Args().Slice())
		},
	}
	return []*cli.Command{script, candidates}
}

// scripts pass the words up to the cursor to __complete; the last one may be empty. The library's
// own scripts leave out that word, so they could not ask the server for the ids that begin with it.
var scripts = map[string]string{
	"bash": `_fastpaca() {
    local line word current kept= rest=" $COMP_LINE"
    local -a words=()
    # Bash splits shop:42 and --addr=host:4000 into pieces. Join those without a space between them.
    for word in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
        [[ $rest == [[:space:]]* ]] && words+=("")
        words[${#words[@]}-1]+=$word
        rest=${rest#*"$word"}
    done
    current=${words[${#words[@]}-1]}
    # It also replaces only the text after the last colon.
    [[ $COMP_WORDBREAKS == *:* ]] && kept=${current%"${current##*:}"}
    COMPREPLY=()
    while IFS= read -r line; do
        line=${line%%$'\t'*}
        [[ $line == "$current"* ]] && COMPREPLY+=("${line#"$kept"}")
    done < <("${words[0]/#\~/$HOME}" __complete "${words[@]:1}" 2>/dev/null)
}
complete -o default -F _fastpaca fastpaca
`,
	"zsh": `#compdef fastpaca
_fastpaca() {
    local line
    local -a found
    while IFS= read -r line; do
        found+=("${${line%%$'\t'*}//:/\\:}:${line#*$'\t'}")
    done < <("${words[1]/#\~/$HOME}" __complete "${(@)words[2,CURRENT]}" 2>/dev/null)
    if (( $#found )); then
        _describe fastpaca found
    else
        _files
    fi
}
compdef _fastpaca fastpaca
`,
	"fish": `function __fastpaca_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l found ($words[1] __complete $words[2..-1] "$current" 2>/dev/null)
    if set -q found[1]
        printf '%s\n' $found
    else
        __fish_complete_path "$current"
    end
end
complete -c fastpaca -f -a '(__fastpaca_complete)'
`,
}

func printScript(_ context.Context, cmd *cli.Command) error {
	script, ok := scripts[cmd.Args().First()]
	if !ok {
		return cmdline.UsageError("name your shell: bash, zsh or fish")
	}
	fmt.Fprint(cmd.Writer, script)
	return nil
}

const (
	completeMax  = 100 // ids that are offered
	completeTime = 2 * time.Second
)

// plainID has no character that a shell would act on: a candidate becomes a part of the command
// line.
var plainID = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.:-]*$`)

// flagValues are the values of flags that take one of a few.
var flagValues = map[string][]string{
	"format": {"openai", "openai-strict", "responses", "anthropic", "gemini", "gemini-interactions", "bedrock", "ai-sdk", "ai-sdk-model"},
	"output": {"text", "json"},
	"order":  {"-last_message_at", "last_message_at", "-updated_at", "updated_at", "-created_at", "created_at", "id", "-id"},
	"status": {"active", "tombstoned"},
	"role":   {"user", "assistant", "system"},
}

// complete prints the candidates for the last word, one per line, perhaps with a tab and a
// description. The library finds the command, and parses the flags before that word.
func complete(root *cli.Command, words []string) error {
	if len(words) == 0 {
		return nil
	}
	words = append([]string{root.Name}, words...)
	before, current := words[:len(words)-1], words[len(words)-1]
	// After a --, the library would complete nothing.
	before = slices.DeleteFunc(slices.Clone(before), func(word string) bool { return word == "--" })
	root.EnableShellCompletion = true
	_ = root.Walk(func(cmd *cli.Command) error {
		cmd.ShellComplete = func(ctx context.Context, cmd *cli.Command) {
			for _, c := range candidates(ctx, cmd, before[len(before)-1], current) {
				if strings.HasPrefix(c, current) {
					fmt.Fprintln(root.Writer, c)
				}
			}
		}
		return nil
	})
	return root.Run(context.Background(), slices.Concat(before, []string{"--generate-shell-completion"}))
}

func candidates(ctx context.Context, cmd *cli.Command, previous, current string) (found []string) {
	flag := "" // whose value is being completed
	if strings.HasPrefix(previous, "-") {
		flag = strings.TrimLeft(previous, "-")
	}
	switch {
	case flag == "addr":
		return serverNames()
	case flagValues[flag] != nil:
		return flagValues[flag]
	case cmd.Name == "help" && !cmd.Args().Present():
		return subcommands(cmd.Root())
	case len(cmd.Commands) > 0 && !cmd.Args().Present():
		return subcommands(cmd)
	case strings.HasPrefix(current, "-"):
		for _, f := range cmd.Flags {
			found = append(found, cmdline.Dashed(f.Names()[0]))
		}
	case cmd.ArgsUsage == "SHELL":
		return slices.Sorted(maps.Keys(scripts))
	case strings.HasPrefix(cmd.ArgsUsage, "ID"):
		return conversationIDs(ctx, cmd, current)
	}
	return found
}

func subcommands(cmd *cli.Command) (found []string) {
	for _, sub := range cmd.VisibleCommands() {
		found = append(found, sub.Name+"\t"+sub.Usage)
	}
	return found
}

func serverNames() []string {
	all, _ := ask.Servers() // a fault of the file is told when a command runs
	var found []string
	for _, s := range all {
		if plainID.MatchString(s.Name) {
			found = append(found, s.Name)
		}
	}
	return found
}

// conversationIDs asks the server that the command's flags name for ids.
func conversationIDs(ctx context.Context, cmd *cli.Command, prefix string) []string {
	c, err := ask.Client(cmd)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, completeTime)
	defer cancel()
	var found []string
	for info, err := range c.Conversations(ctx, &client.ListOptions{Prefix: prefix, Order: "-updated_at", PageSize: completeMax}) {
		if err != nil || len(found) == completeMax {
			break
		}
		if plainID.MatchString(info.ID) {
			found = append(found, info.ID)
		}
	}
	return found
}
