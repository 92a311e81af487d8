// Package markdown renders message text for the console. It returns a tree of elements instead of
// HTML, because the console's content security policy forbids scripts to write markup.
package markdown

import (
	"bytes"
	"encoding/json"
	"net/http"

	"github.com/microcosm-cc/bluemonday"
	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	mdrenderer "github.com/yuin/goldmark/renderer"
	mdhtml "github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

// The console shows a text as plain text if it is past one of these limits.
const (
	// markdownTextMax and markdownTotalMax bound what is rendered of one text and of one request,
	// in bytes.
	markdownTextMax  = 32 << 10
	markdownTotalMax = 512 << 10
	// perText is added to the bytes of each text, so that empty texts count, too.
	perText = 64
	// markdownStepsPerByte bounds the work for one text by its size. Prose needs a tenth of it,
	// and a table of single digits half.
	markdownStepsPerByte = 1024
	// markdownStepsMax bounds the work for one request. It is enough for the 120,000 characters
	// that the console sends at a time, however complex they are.
	markdownStepsMax = 128 << 20
)

// Routes returns the route, which belongs to the console and is not part of the API.
func Routes() []feature.Route {
	return []feature.Route{{
		Method: http.MethodPost, Pattern: "/v1/console/markdown", Fields: []string{"texts"}, Needs: feature.Read, Handler: serve,
	}}
}

func serve(w http.ResponseWriter, r *http.Request, _ *feature.Caller) error {
	invalid := feature.Reject(http.StatusBadRequest, "invalid_json", `the body must be {"texts":["..."]}`)
	var in struct{ Texts json.RawMessage }
	if json.NewDecoder(r.Body).Decode(&in) != nil || !bytes.HasPrefix(in.Texts, []byte("[")) {
		return invalid
	}
	trees := [][]any{}
	left := budget{bytes: markdownTotalMax, steps: markdownStepsMax}
	// The texts after the last one that could fit get no element in the response.
	for list := jsonscan.Array(in.Texts, 0); len(trees) < markdownTotalMax/perText && list.Next(); {
		if list.Kind() != '"' {
			return invalid
		}
		if err := r.Context().Err(); err != nil {
			return err
		}
		trees = append(trees, left.render(jsonscan.Text(nil, list.Value())))
	}
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(map[string]any{"trees": trees})
}

// budget is the work that is left for the texts of a request.
type budget struct{ bytes, steps int }

// render returns the nodes of a Markdown text, or nil if it is past a limit. A node is a string, or
// an element as [name, attributes, children].
func (b *budget) render(source []byte) []any {
	size := len(source) + perText
	if len(source) > markdownTextMax || size > b.bytes {
		return nil
	}
	steps := min(size*markdownStepsPerByte, b.steps)
	m := &meter{Context: parser.NewContext(), left: steps}
	err := writeHTML(m, source)
	b.bytes -= size
	b.steps -= steps - m.left
	if err != nil {
		return nil
	}
	return parseHTML(&m.html)
}

// renderer has no parsers for HTML, so that a tag in a message is shown and not dropped.
var renderer = goldmark.New(
	goldmark.WithParser(parser.NewParser(
		parser.WithBlockParsers(
			util.Prioritized(parser.NewSetextHeadingParser(), 100), util.Prioritized(parser.NewThematicBreakParser(), 200),
			util.Prioritized(parser.NewListParser(), 300), util.Prioritized(parser.NewListItemParser(), 400),
			util.Prioritized(parser.NewCodeBlockParser(), 500), util.Prioritized(parser.NewATXHeadingParser(), 600),
			util.Prioritized(parser.NewFencedCodeBlockParser(), 700), util.Prioritized(parser.NewBlockquoteParser(), 800),
			util.Prioritized(parser.NewParagraphParser(), 1000),
		),
		parser.WithInlineParsers(
			util.Prioritized(meteredInline{parser.NewCodeSpanParser()}, 100),
			util.Prioritized(meteredInline{parser.NewLinkParser()}, 200),
			util.Prioritized(meteredInline{parser.NewAutoLinkParser()}, 300),
			util.Prioritized(meteredInline{parser.NewEmphasisParser()}, 500),
			util.Prioritized(meteredInline{extension.NewStrikethroughParser()}, 500),
		),
		parser.WithParagraphTransformers(util.Prioritized(paragraphToll{}, 0)),
		parser.WithParagraphTransformers(parser.DefaultParagraphTransformers()...),
	)),
	// The sanitizer would remove the alignment of cells.
	goldmark.WithExtensions(extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignNone))),
	goldmark.WithRendererOptions(
		mdhtml.WithHardWraps(),
		mdrenderer.WithNodeRenderers(util.Prioritized(extension.NewStrikethroughHTMLRenderer(), 500)),
	),
)

var sanitizer = func() *bluemonday.Policy {
	p := bluemonday.NewPolicy()
	p.AllowElements("p", "br", "hr", "h1", "h2", "h3", "h4", "h5", "h6", "blockquote", "pre", "code", "em", "strong", "del",
		"ul", "ol", "li", "table", "thead", "tbody", "tr", "th", "td")
	p.AllowAttrs("start").Matching(bluemonday.Integer).OnElements("ol")
	p.AllowAttrs("href").OnElements("a")
	p.AllowAttrs("src", "alt").OnElements("img") // the console loads only data URLs
	p.AllowURLSchemes("http", "https", "mailto")
	p.AllowDataURIImages()
	return p
}()

// writeHTML converts a text to HTML in m.html. It returns errTooComplex if m runs out of steps.
func writeHTML(m *meter, source []byte) (err error) {
	defer func() {
		switch v := recover(); v {
		case nil:
		case errTooComplex:
			err = errTooComplex
		default:
			panic(v)
		}
	}()
	m.spend(escapedPipeSteps(source))
	document := renderer.Parser().Parse(meteredReader{text.NewReader(source), m}, parser.WithContext(m))
	return renderer.Renderer().Render(m, source, document)
}

// parseHTML returns the sanitized nodes of a page, or nil if it cannot be parsed.
func parseHTML(page *bytes.Buffer) []any {
	body := &html.Node{Type: html.ElementNode, Data: "body", DataAtom: atom.Body}
	nodes, err := html.ParseFragment(sanitizer.SanitizeReader(page), body)
	if err != nil {
		return nil // nested too deeply
	}
	for _, n := range nodes {
		body.AppendChild(n)
	}
	return children(body)
}

func children(parent *html.Node) []any {
	list := []any{}
	for n := range parent.ChildNodes() {
		switch n.Type {
		case html.TextNode:
			list = append(list, n.Data)
		case html.ElementNode:
			attributes := map[string]string{}
			for _, a := range n.Attr {
				attributes[a.Key] = a.Val
			}
			list = append(list, []any{n.Data, attributes, children(n)})
		}
	}
	return list
}
