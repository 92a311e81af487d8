package chatfile

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/stretchr/testify/require"
)

// transcript collects a line for each conversation: id, metadata, and role:text of each message.
type transcript struct {
	printer
	lines    []string
	problems []error
}

func (p *transcript) Problem(err error) error {
	p.problems = append(p.problems, err)
	return nil
}

func (p *transcript) Conversation(c *Conversation) error {
	words := []string{c.ID}
	if c.Derived {
		words[0] = "*"
	}
	if c.Metadata != nil {
		words = append(words, string(c.Metadata))
	}
	var read message.Message
	for m, err := range c.Messages {
		if err := errors.Join(err, read.Read(m.JSON)); err != nil {
			return err
		}
		word := value(read.RoleRaw.Of(m.JSON)).text() + ":"
		for _, part := range read.Parts {
			if part.Kind == message.KindResult {
				part.Text = read.Content
			}
			word += value(part.Text.Of(m.JSON)).text()
		}
		words = append(words, word)
	}
	p.lines = append(p.lines, strings.Join(words, " "))
	return nil
}

// transcribe reads a file. The error includes the problems of single records.
func transcribe(file string, columns map[string]string) ([]string, Summary, error) {
	var p transcript
	s, err := Read(strings.NewReader(file), Options{Columns: columns}, &p)
	return p.lines, s, errors.Join(append(p.problems, err)...)
}

// TestRows runs the cases of testdata/rows.txt.
func TestRows(t *testing.T) {
	text, err := os.ReadFile("testdata/rows.txt")
	require.NoError(t, err)
	for _, c := range strings.Split(string(text), "\n=== ")[1:] {
		name, rest, _ := strings.Cut(c, "\n")
		runs := strings.Split(rest, "\n---")
		require.Greater(t, len(runs), 1, name)
		for _, run := range runs[1:] {
			t.Run(name, func(t *testing.T) { checkRun(t, runs[0]+"\n", run) })
		}
	}
}

func checkRun(t *testing.T, file, run string) {
	head, want, _ := strings.Cut(run, "\n")
	flags, wantError, fails := strings.Cut(head, " error: ")
	columns := map[string]string{}
	for _, flag := range strings.Fields(strings.TrimPrefix(flags, " with")) {
		meaning, name, _ := strings.Cut(flag, "=")
		columns[meaning] = name
	}
	lines, s, err := transcribe(file, columns)
	if fails {
		require.ErrorContains(t, err, wantError)
		require.Empty(t, lines)
		return
	}
	require.NoError(t, err)
	if s.Deleted+s.Subagents+s.Tied > 0 {
		lines = append(lines, fmt.Sprintf("{Deleted:%d Subagents:%d Tied:%d}", s.Deleted, s.Subagents, s.Tied))
	}
	for _, c := range s.Columns {
		if c.Meaning == Changing || c.Meaning == HasTimes {
			lines = append(lines, c.Meaning+": "+c.Name)
		}
	}
	require.Equal(t, strings.TrimSpace(want), strings.Join(lines, "\n"))
}
