package report

import (
	"fmt"
	"slices"
	"strings"
)

// Markdown returns a table for PERF.md.
func Markdown(head []string, rows [][]string) string {
	var b strings.Builder
	for _, row := range append([][]string{head, slices.Repeat([]string{"---"}, len(head))}, rows...) {
		b.WriteString(MarkdownRow(row))
	}
	return b.String()
}

// MarkdownRow returns one line of such a table.
func MarkdownRow(cells []string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

// Markdown returns the tables, then one with all single figures, and the notes.
func (r *Report) Markdown() string {
	var b strings.Builder
	for _, t := range r.tables {
		fmt.Fprintf(&b, "\n%s:\n\n%s", t.title, Markdown(t.rows[0], t.rows[1:]))
	}
	var figures [][]string
	for _, c := range r.Claims {
		figures = append(figures, []string{c.What, Number(c.Value, c.Unit)})
	}
	for _, f := range r.Facts {
		figures = append(figures, []string{f.What, Number(f.Value, f.Unit)})
	}
	if len(figures) > 0 {
		fmt.Fprintf(&b, "\n%s", Markdown([]string{"figure", "value"}, figures))
	}
	for _, note := range r.Meta.Notes {
		fmt.Fprintf(&b, "\nNote: %s.\n", note)
	}
	return b.String()
}
