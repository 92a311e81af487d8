package cli

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
)

// completeCommand is the command that the shells' scripts ask for candidates. Its arguments are the
// words up to the cursor; the last one may be empty. It prints a candidate a line, perhaps with a
// tab and a description.
const completeCommand = "__complete"

const completionHelp = `usage: fastpaca completion bash|zsh|fish

Prints a script that completes commands, flags, server names and conversation ids.

  bash   echo 'source <(fastpaca completion bash)' >>~/.bashrc
  zsh    echo 'source <(fastpaca completion zsh)' >>~/.zshrc     (after compinit)
  fish   fastpaca completion fish >~/.config/fish/completions/fastpaca.fish
`

var scripts = map[string]string{
	"bash": `_fastpaca() {
    local line current=${COMP_WORDS[COMP_CWORD]}
    COMPREPLY=()
    while IFS= read -r line; do
        line=${line%%$'\t'*}
        [[ $line == "$current"* ]] && COMPREPLY+=("$line")
    done < <("${COMP_WORDS[0]/#\~/$HOME}" __complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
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

// completion prints the script for a shell.
func completion(args []string, stdout, stderr io.Writer) int {
	if len(args) == 1 && scripts[args[0]] != "" {
		fmt.Fprint(stdout, scripts[args[0]])
		return 0
	}
	if len(args) == 1 && strings.TrimLeft(args[0], "-") == "h" || len(args) == 1 && args[0] == "--help" {
		fmt.Fprint(stdout, completionHelp)
		return 0
	}
	fmt.Fprintln(stderr, "fastpaca completion: name your shell; usage: fastpaca completion bash|zsh|fish")
	return 2
}

const (
	completeMax  = 100 // ids that are offered
	completeTime = 2 * time.Second
)

var (
	flagInHelp = regexp.MustCompile(`(?m)^ +--?([a-z][a-z0-9-]*)`)
	// plainID has no character that a shell would act on: a candidate becomes a part of the command
	// line.
	plainID = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)
)

// flagValues are the values of flags that take one of a few.
var flagValues = map[string][]string{
	"format": {"openai", "openai-strict", "responses", "anthropic", "gemini", "gemini-interactions", "bedrock", "ai-sdk", "ai-sdk-model"},
	"output": {"text", "json"},
	"order":  {"-updated_at", "updated_at", "-created_at", "created_at", "id", "-id"},
	"status": {"active", "tombstoned"},
	"role":   {"user", "assistant", "system"},
}

// complete prints the candidates for the last word.
func complete(p *Program, words []string, stdout io.Writer) {
	if len(words) == 0 {
		return
	}
	current := words[len(words)-1]
	for _, c := range candidates(p, words) {
		if strings.HasPrefix(c, current) {
			fmt.Fprintln(stdout, c)
		}
	}
}

func candidates(p *Program, words []string) []string {
	current := words[len(words)-1]
	if len(words) == 1 || len(words) == 2 && words[0] == "help" {
		return described(p)
	}
	if name := strings.TrimLeft(words[len(words)-2], "-"); name != words[len(words)-2] {
		if name == "addr" {
			return serverNames()
		}
		if values := flagValues[name]; values != nil {
			return values
		}
	}
	switch {
	case words[0] == "completion":
		return []string{"bash", "zsh", "fish"}
	case words[0] == "wal" && len(words) == 2:
		return []string{"dump"}
	case strings.HasPrefix(current, "-"):
		var text bytes.Buffer
		help(p, words[:1], &text, io.Discard)
		var all []string
		for _, m := range flagInHelp.FindAllStringSubmatch(text.String(), -1) {
			all = append(all, ask.Dashed(m[1]))
		}
		return all
	}
	for _, cmd := range commands() {
		if cmd.name == words[0] && strings.HasPrefix(cmd.args, "ID") {
			return conversationIDs(words[1:], current)
		}
	}
	return nil
}

// described returns the names of all commands, with descriptions where this package has them.
func described(p *Program) []string {
	abouts := map[string]string{}
	for _, cmd := range commands() {
		abouts[cmd.name] = "\t" + cmd.about
	}
	all := names(p)
	for i, name := range all {
		all[i] += abouts[name]
	}
	return all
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

// conversationIDs asks the server that the words name for ids.
func conversationIDs(words []string, prefix string) []string {
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	flags := ask.NewFlags(fs)
	for i, word := range words[:len(words)-1] {
		name, value, joined := strings.Cut(strings.TrimLeft(word, "-"), "=")
		if !joined {
			value = words[i+1]
		}
		if strings.HasPrefix(word, "-") && (name == "addr" || name == "api-key") {
			_ = fs.Set(name, value) // a text takes every value
		}
	}
	c, err := flags.Client()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), completeTime)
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
