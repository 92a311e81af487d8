package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/urfave/cli/v3"
)

const (
	shownLines = 4 // of a message, unless all of it is asked for
	gutter     = " | "
)

func showCommand() *cli.Command {
	return &cli.Command{
		Name: "show", ArgsUsage: "ID", Usage: "show history and window side by side, and why messages were dropped",
		Description: "The left column lists the history. The right column shows what the model gets, or why a message was dropped.",
		Flags: []cli.Flag{
			&cli.Int64Flag{Name: "budget", DefaultText: "the conversation's", Usage: "budget in `TOKENS`"},
			&cli.Int64Flag{Name: "n", Value: 50, Validator: notNegative[int64], Usage: "`COUNT` of the last messages to show; 0: all"},
			&cli.BoolFlag{Name: "full", Usage: "show long messages in full"},
			allFlag(),
		},
		Action: action(func(ctx context.Context, c *call) error {
			return c.show(ctx, c.flags.Int64("budget"), c.flags.Int64("n"), c.flags.Bool("full"), c.flags.Bool("all"))
		}),
	}
}

func (c *call) show(ctx context.Context, budget, count int64, full, all bool) error {
	chat := c.client.Conversation(c.args[0])
	info, err := chat.Info(ctx)
	if err != nil {
		return err
	}
	w, raw, err := c.window(ctx, c.args[0], budget, "", true)
	if err != nil {
		return err
	}
	if count == 0 {
		count = max(info.LastSeq, 1)
	}
	if c.json {
		return c.showJSON(ctx, chat, info, raw, count)
	}
	if budget == 0 {
		budget = info.TokenBudget
	}
	deleted := ""
	if info.Status != "active" {
		deleted = " (deleted)"
	}
	filter := &recordFilter{hides: !all}
	end, err := filter.findEnd(ctx, chat, info.LastSeq, count)
	if err != nil {
		return err
	}
	title, notes := describeEnd(end, info.LastSeq)
	w.blameBudget(info.Policy.Strategy)
	v := newView(c, w, full)
	fmt.Fprintf(c.out, "%s%s\n\n", line(info.ID), deleted)
	v.print([]string{title}, []string{fmt.Sprintf("WINDOW: %d of %d tokens", w.UsedTokens, budget)}, false)
	v.print(notes, nil, true)
	if _, err := history(ctx, chat, count+end.hidden, filter.pass(v.message)); err != nil {
		return err
	}
	for _, m := range v.rest {
		v.print(nil, v.cell(m), false)
	}
	return nil
}

// describeEnd returns the title of the left column, and the lines that say what it leaves out.
func describeEnd(end logEnd, last int64) (title string, notes []string) {
	switch {
	case end.hidden == 0 && end.more:
		return fmt.Sprintf("HISTORY: %d messages", last), []string{fmt.Sprintf("... -n 0 shows %d more", last-end.shown)}
	case end.hidden == 0:
		return fmt.Sprintf("HISTORY: %d messages", last), nil
	}
	notes = []string{fmt.Sprintf("... --all adds %d LangGraph records", end.hidden)}
	if end.more { // how many of the older entries are messages is not known
		return fmt.Sprintf("HISTORY: the last %d messages", end.shown), append(notes, "... -n 0 shows more")
	}
	return fmt.Sprintf("HISTORY: %d messages", end.shown), notes
}

// blameBudget corrects the reason "policy" for the policies that cut nothing but what is over the
// budget. The remedy is then a larger budget, not another policy.
func (w *windowAnswer) blameBudget(strategy string) {
	if strategy != "budget" && strategy != "summarize" {
		return
	}
	for i := range w.LeftOut {
		if w.LeftOut[i].Reason == "policy" {
			w.LeftOut[i].Reason = "budget"
		}
	}
}

// showJSON prints info, window and history as one object. It keeps no long history in memory.
func (c *call) showJSON(ctx context.Context, chat *client.Conversation, info *client.Info, window []byte, count int64) error {
	about, err := json.Marshal(info)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.out, `{"info":%s,"window":%s,"history":[`, about, window)
	comma := ""
	_, err = history(ctx, chat, count, func(m client.Message) error {
		_, err := fmt.Fprintf(c.out, "%s%s", comma, m.JSON)
		comma = ","
		return err
	})
	if err == nil {
		_, err = fmt.Fprintln(c.out, "]}")
	}
	return err
}

// view prints history and window in two columns.
type view struct {
	call    *call
	columns int // of each side
	lines   int
	window  *windowAnswer
	// before has the summaries of the window by the seq of the message that follows them there.
	before map[int64][]client.Message
	inside map[int64]bool
	rest   []client.Message // summaries that no message follows
}

func newView(c *call, w *windowAnswer, full bool) *view {
	slices.SortFunc(w.LeftOut, func(a, b leftOut) int { return cmp.Compare(a.FromSeq, b.FromSeq) })
	v := &view{
		call: c, columns: max((c.screen.columns-len(gutter))/2, 10), lines: shownLines, window: w,
		before: map[int64][]client.Message{}, inside: map[int64]bool{},
	}
	if full {
		v.lines = 0
	}
	for _, m := range w.Messages {
		if m.Seq == 0 {
			v.rest = append(v.rest, m)
			continue
		}
		v.inside[m.Seq] = true
		v.before[m.Seq], v.rest = v.rest, nil
	}
	return v
}

// message prints a message of the history, and beside it the same in the window or the reason why
// it is not there.
func (v *view) message(m client.Message) error {
	for _, summary := range v.before[m.Seq] {
		v.print(nil, v.cell(summary), false)
	}
	if v.inside[m.Seq] {
		v.print(v.cell(m), v.cell(m), false)
	} else {
		v.print(v.cell(m), wrap("- "+v.reason(m.Seq), v.columns, 0), true)
	}
	return v.call.writable()
}

func (v *view) reason(seq int64) string {
	all := v.window.LeftOut // in order of seq
	i := sort.Search(len(all), func(i int) bool { return all[i].ToSeq >= seq })
	if i == len(all) || all[i].FromSeq > seq {
		return "newer than this window"
	}
	return cmp.Or(reasons[all[i].Reason], all[i].Reason)
}

// cell is a message in a column.
func (v *view) cell(m client.Message) []string {
	head := headOf(m)
	if m.Seq == 0 {
		head = "summary: " + head
	}
	lines := []string{cut(head, v.columns)}
	for _, l := range wrap(bodyOf(m), v.columns-2, v.lines) {
		lines = append(lines, "  "+l)
	}
	return lines
}

func (v *view) print(left, right []string, grey bool) {
	at := func(lines []string, i int) string {
		if i < len(lines) {
			return lines[i]
		}
		return ""
	}
	for i := range max(len(left), len(right)) {
		text := strings.TrimRight(pad(at(left, i), v.columns)+gutter+at(right, i), " ")
		if grey {
			text = v.call.screen.grey(text)
		}
		fmt.Fprintln(v.call.out, text)
	}
}
