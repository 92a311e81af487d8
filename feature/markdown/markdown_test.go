package markdown

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// post returns the trees that the route makes of the texts.
func post(t *testing.T, texts ...string) [][]any {
	body, err := json.Marshal(map[string]any{"texts": texts})
	require.NoError(t, err)
	w := httptest.NewRecorder()
	require.NoError(t, serve(w, httptest.NewRequest(http.MethodPost, "/", bytes.NewReader(body)), nil))
	var out struct{ Trees [][]any }
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &out))
	return out.Trees
}

func TestRender(t *testing.T) {
	for text, want := range map[string]string{
		"**a** `b`":                    `[["p",{},[["strong",{},["a"]]," ",["code",{},["b"]]]],"\n"]`,
		"<script>x</script>":           `[["p",{},["<script>x</script>"]],"\n"]`,
		"[a](javascript:alert(1))":     `[["p",{},["a"]],"\n"]`,
		"[a](/v1/contexts)":            `[["p",{},["a"]],"\n"]`,
		"[a](https://example.com)":     `[["p",{},[["a",{"href":"https://example.com"},["a"]]]],"\n"]`,
		"```js\" onload=\"x\n<b>\n```": `[["pre",{},[["code",{},["<b>\n"]]]],"\n"]`,
		"~~a~~ [b":                     `[["p",{},[["del",{},["a"]]," [b"]],"\n"]`,
		strings.Repeat(">", 2000):      `null`,
	} {
		got, err := json.Marshal(post(t, text)[0])
		require.NoError(t, err)
		require.JSONEq(t, want, string(got), text)
	}
}

var repeat = strings.Repeat

// table returns a table whose rows have one cell each.
func table(prefix, delimiter, newline string, columns, rows int) string {
	return prefix + repeat("|a", columns) + newline + prefix + repeat(delimiter, columns) + newline + repeat(prefix+"a"+newline, rows)
}

// complexTexts take goldmark quadratic time, memory or output.
var complexTexts = map[string]string{
	"short rows":                  table("", "|-", "\n", 500, 500),
	"short rows, aligned":         table("", "|:-:", "\n", 500, 500),
	"short rows, CRLF":            table("", "|-", "\r\n", 500, 500),
	"short rows, CR as space":     table("", "|\r-", "\n", 500, 500),
	"short rows in a quote":       table("> ", "|-", "\n", 500, 500),
	"short rows in a list":        "- a\n\n" + table("  ", "|-", "\n", 500, 500),
	"short rows, short header":    "a\n" + repeat("|-", 500) + "\n" + repeat("a\n", 500),
	"short rows after a dash":     "a -\n" + table("", "|-", "\n", 500, 500),
	"many tables with short rows": repeat(table("", "|-", "\n", 100, 100)+"\n", 50),
	"escaped pipes":               "a|b\n-|-\n" + repeat("`\\|`|`\\|`\n", 3000),
	"reused address":              "[a]: https://example.com/" + repeat("x", 8000) + "\n\n" + repeat("[a] ", 1000),
	"reused title":                "[a]: b '" + repeat("x", 8000) + "'\n\n" + repeat("![a]\n\n", 1000),
	"many definitions":            repeat("[a]:b\n", 5000),
	"nested quotes":               repeat(">", 32000),
	"nested lists":                repeat("- ", 16000) + "a",
	"blank lines in nested lists": repeat("- ", 100) + "a" + repeat("\n", 30000),
	"unclosed links":              repeat("[a](", 8000),
	"unclosed angle links":        repeat("[a](<b", 5000),
	"links before spaces":         repeat("[a](", 500) + repeat(" ", 30000) + "x",
	"links before an open title":  repeat("[a](", 500) + ` "` + repeat("a\n", 15000),
	"nested brackets":             repeat("[", 16000) + repeat("]", 16000),
	"brackets on many lines":      repeat("[a]\n", 8000),
	"links after emphasis":        repeat("*[a](b)", 4500),
	"mismatched emphasis":         repeat("*a_ ", 8000),
	"emphasis in threes":          "a**b" + repeat("c* ", 10000),
	"mismatched strikethrough":    repeat("~a* ", 8000),
	"unclosed code spans":         repeat("\\`` ", 500) + repeat("a\n", 15000),
	"unclosed autolinks":          repeat("<a:", 10000),
}

func TestComplexTextsStayPlain(t *testing.T) {
	for name, text := range complexTexts {
		require.LessOrEqual(t, len(text), markdownTextMax, name)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		trees := post(t, text, "*a*")
		runtime.ReadMemStats(&after)
		require.True(t, trees[0] == nil, name)
		require.NotNil(t, trees[1], "the text after %s", name)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(2000*len(text)), name)
	}
}

// fill repeats a piece after head, up to the size limit of a text.
func fill(head, piece string) string {
	return head + repeat(piece, (markdownTextMax-len(head))/len(piece))
}

var ordinaryTexts = map[string]string{
	"prose":           fill("", "## Title\n\nSome **bold** text, `code` and a [link](https://example.com/a_b).\n\n"),
	"one paragraph":   fill("", "**Alice**: the value of `max_size` is in the [manual](https://example.com/).\n"),
	"one line":        fill("", "A sentence of ordinary length that goes on for a while, and has a single *mark* in it. "),
	"table":           fill("| a | b | c |\n|:--|:-:|--:|\n", "| `x \\| y` | **12.5** | [some words](https://example.com) |\n"),
	"table of digits": fill(repeat("|a", 20)+"|\n"+repeat("|:-:", 20)+"|\n", repeat("|1", 20)+"|\n"),
	"sparse table":    fill("|a|b|c|d|e|\n|-|-|-|-|-|\n", "| only one |\n"),
	"code":            fill("```\n", "if (a[i] < *p && b[\"_\"]) { |-|-| }\n"),
	"code in a list":  fill("1. a\n   - b\n     ```\n", "     x\n\n"),
	"lists":           fill("", "- a\n  - b\n    1. c\n       - d\n         > e\n"),
	"quoted mail":     fill("", "> > > > > > > > Thanks, see you then.\n"),
	"references":      fill(repeat("[1]: https://example.com/"+repeat("x", 100)+"\n", 100)+"\n", "A claim [1].\n\n"),
	"image":           "![a](data:image/png;base64," + repeat("AAAA", 8000) + ")",
}

func TestOrdinaryTextsAreRendered(t *testing.T) {
	for name, text := range ordinaryTexts {
		require.NotEmpty(t, post(t, text)[0], name)
	}
}

func TestTextsShareTheLimitsOfTheirRequest(t *testing.T) {
	if testing.Short() {
		t.Skip("it fills the limits of a request")
	}
	rendered := func(trees [][]any) int {
		return len(slices.DeleteFunc(trees, func(tree []any) bool { return tree == nil }))
	}
	require.Equal(t, 15, rendered(post(t, slices.Repeat([]string{fill("", "word ")}, 20)...)), "bytes")
	require.InDelta(t, 8, rendered(post(t, slices.Repeat([]string{ordinaryTexts["table of digits"]}, 15)...)), 4, "steps")
	require.Len(t, post(t, make([]string, 100_000)...), markdownTotalMax/perText)
}
