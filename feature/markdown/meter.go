package markdown

import (
	"bytes"
	"errors"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
)

// goldmark has no limits and cannot be interrupted, and on some inputs its time, memory or output
// is quadratic. So a meter counts steps at the interfaces that goldmark calls, and ends the
// rendering when they are used up. A step is about the time to scan one byte.

// The steps that each kind of work costs.
const (
	lineSteps = 64  // to fetch a line, beside its bytes
	nodeSteps = 4   // to pass a node or a line in a search
	cellSteps = 256 // to build a table cell
	htmlSteps = 64  // to sanitize, parse and encode one byte of HTML
)

// errTooComplex is the value of the panic with which a meter ends the rendering.
var errTooComplex = errors.New("the text needs too many steps")

// meter is the parser context of one text, and receives its HTML.
type meter struct {
	parser.Context
	left int // steps
	html bytes.Buffer

	block ast.Node // the block whose inline content is being parsed
	marks int      // characters in it so far that may begin or end a span, such as * and ]
}

// spend accounts for work, and panics with errTooComplex if it is more than is left.
func (m *meter) spend(steps int) {
	if steps > m.left {
		panic(errTooComplex)
	}
	m.left -= steps
}

// Write implements io.Writer. The HTML can be far larger than the text: each use of a link
// definition repeats its address.
func (m *meter) Write(p []byte) (int, error) {
	m.spend(len(p) * htmlSteps)
	return m.html.Write(p)
}

// meteredReader charges a parser for the text that it reads.
type meteredReader struct {
	text.Reader
	meter *meter
}

// PeekLine charges the rest of the line. Nested blocks, as in ">>>>", each read it again.
func (r meteredReader) PeekLine() ([]byte, text.Segment) {
	line, segment := r.Reader.PeekLine()
	r.meter.spend(lineSteps + len(line))
	return line, segment
}

// SetPosition charges for going back. In "[a]([a]([a](" each link searches for its end in vain.
func (r meteredReader) SetPosition(line int, position text.Segment) {
	fromLine, from := r.Position()
	r.meter.spend(lineSteps*max(fromLine-line, 0) + nodeSteps*max(from.Start-position.Start, 0))
	r.Reader.SetPosition(line, position)
}

// meteredInline charges for the work of an inline parser.
type meteredInline struct{ parser.InlineParser }

// Parse implements parser.InlineParser.
func (p meteredInline) Parse(parent ast.Node, block text.Reader, pc parser.Context) ast.Node {
	m := pc.(*meter)
	if m.block != parent {
		m.block, m.marks = parent, 0
	}
	// A mark that closes a span may search all earlier marks and all lines of its block.
	m.marks++
	m.spend(nodeSteps * (m.marks + parent.Lines().Len()))

	reader := meteredReader{block, m}
	line, position := block.Position()
	node := p.InlineParser.Parse(parent, reader, pc)
	if node == nil {
		reader.SetPosition(line, position) // otherwise goldmark goes back, free of charge
	}
	return node
}

// CloseBlock implements parser.CloseBlocker, which the parser of links needs.
func (p meteredInline) CloseBlock(parent ast.Node, block text.Reader, pc parser.Context) {
	if closer, ok := p.InlineParser.(parser.CloseBlocker); ok {
		closer.CloseBlock(parent, block, pc)
	}
}

// paragraphToll charges in advance for the link definitions and the table that a paragraph may
// become, because goldmark builds these without a call that could be metered.
type paragraphToll struct{}

// Transform implements parser.ParagraphTransformer.
func (paragraphToll) Transform(node *ast.Paragraph, reader text.Reader, pc parser.Context) {
	lines := node.Lines()
	definitions, cells := 0, 0
	for i := range lines.Len() {
		segment := lines.At(i)
		line := segment.Value(reader.Source())
		if bytes.Contains(line, []byte("]:")) {
			definitions++
		}
		// The line before a delimiter row and all lines after it are padded to its columns.
		cells = max(cells, delimiterColumns(line)*(lines.Len()-i))
	}
	// Each definition searches and moves the lines of its paragraph.
	pc.(*meter).spend(nodeSteps*definitions*lines.Len() + cellSteps*cells)
}

// delimiterColumns returns the columns of a line such as "|:--|--:|", and 0 for any other line.
func delimiterColumns(line []byte) (columns int) {
	for i, c := range line {
		switch {
		case c == '-' && (i == 0 || line[i-1] != '-'):
			columns++
		case c != '-' && c != '|' && c != ':' && c > ' ':
			return 0
		}
	}
	return columns
}

// escapedPipeSteps returns the steps in which goldmark compares each code span in a table with each
// escaped pipe of the text.
func escapedPipeSteps(source []byte) int {
	return bytes.Count(source, []byte(`\|`)) * bytes.Count(source, []byte("`"))
}
