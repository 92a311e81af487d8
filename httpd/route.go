package httpd

import (
	"bytes"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/client"
)

// route is a path pattern such as /v1/contexts/{id}/tail. operations.go has the table of routes.
type route string

// String is the label of the route in metrics and logs.
func (r route) String() string {
	if r == routeNone {
		return "none"
	}
	return string(r)
}

// maxID is the longest context id, in bytes after percent-decoding.
const maxID = 255

const (
	apiPrefix      = "/v1/"
	mcpPath        = "/mcp"
	contextsPath   = "/v1/contexts"
	contextsPrefix = contextsPath + "/"
	purgePath      = "/purge"
)

// isAPI says whether a request target wants the API key.
func isAPI(path []byte) bool {
	return bytes.HasPrefix(path, []byte(apiPrefix)) || bytes.HasPrefix(path, []byte(mcpPath)) ||
		bytes.HasPrefix(path, []byte(profilesPath)) ||
		string(path) == "/v1" || !bytes.HasPrefix(path, []byte("/")) // absolute-form: be strict
}

// pathNode is a node in the tree of routes, which has one level for each segment of a path.
type pathNode struct {
	segment  string
	literals []*pathNode
	wildcard *pathNode // for a segment in braces

	route      route // routeNone if no route ends here
	operations []*operation
	// writeError is that of a feature on this path; nil means the native format.
	writeError func(http.ResponseWriter, *http.Request, *client.Error)
}

// The trees of coreOperations and internalOperations, and the rows that are served without a lookup.
var (
	coreRoutes, internalRoutes                              *pathNode
	appendOperation, appendWindowOperation, windowOperation *operation
	visibleItemsOperation, visibleItemOperation             *operation
)

func init() {
	coreRoutes, internalRoutes = newRouteTree(coreOperations()), newRouteTree(internalOperations())
	_, appendOperation, _ = coreRoutes.find([]byte("POST"), []byte(routeMessages))
	_, windowOperation, _ = coreRoutes.find([]byte("GET"), []byte(routeWindow))
	_, appendWindowOperation, _ = internalRoutes.find([]byte("POST"), []byte(routeAppendWindow))
	_, visibleItemsOperation, _ = internalRoutes.find([]byte("GET"), []byte(routeVisibleItems))
	_, visibleItemOperation, _ = internalRoutes.find([]byte("GET"), []byte(routeVisibleItem))
}

// newRouteTree builds the tree of a table. It panics if two rows have the same method and path.
func newRouteTree(table []operation) *pathNode {
	root := &pathNode{}
	for i := range table {
		op := &table[i]
		root.add(string(op.route), op)
		if op.route == routeOpenAPI {
			root.add("/v1"+string(op.route), op)
		}
	}
	return root
}

func (n *pathNode) add(pattern string, op *operation) {
	for segment := range strings.SplitSeq(pattern[1:], "/") {
		n = n.child(segment)
	}
	if n.operation([]byte(op.method)) != nil {
		panic("httpd: two routes for " + op.method + " " + pattern)
	}
	n.route, n.operations = op.route, append(n.operations, op)
	if op.feature != nil && op.feature.WriteError != nil {
		n.writeError = op.feature.WriteError
	}
}

// child returns the node for a segment of a pattern, and adds it if necessary.
func (n *pathNode) child(segment string) *pathNode {
	if strings.HasPrefix(segment, "{") {
		if n.wildcard == nil {
			n.wildcard = &pathNode{segment: segment}
		}
		return n.wildcard
	}
	i := slices.IndexFunc(n.literals, func(c *pathNode) bool { return c.segment == segment })
	if i < 0 {
		i, n.literals = len(n.literals), append(n.literals, &pathNode{segment: segment})
	}
	return n.literals[i]
}

// operation returns the row for a method, or nil.
func (n *pathNode) operation(method []byte) *operation {
	head := string(method) == fasthttp.MethodHead
	for _, op := range n.operations {
		if op.method == string(method) || head && op.method == fasthttp.MethodGet && !op.stream {
			return op
		}
	}
	return nil
}

// allow returns the value of the Allow header.
func (n *pathNode) allow() string {
	var methods []string
	for _, method := range forwardMethods {
		if n.operation([]byte(method)) != nil {
			methods = append(methods, method)
		}
	}
	return strings.Join(methods, ", ")
}

// find looks up a raw path without its query, and does not allocate. at is nil if no route has the
// path, and op is nil if the route does not accept the method. id is the first variable segment (a
// context id or a node name), still percent-encoded.
func (n *pathNode) find(method, path []byte) (at *pathNode, op *operation, id []byte) {
	if len(path) == 0 || path[0] != '/' {
		return nil, nil, nil
	}
	return n.descend(method, path, nil)
}

// descend is find below n. rest is empty or starts with a slash.
func (n *pathNode) descend(method, rest, id []byte) (at *pathNode, op *operation, _ []byte) {
	if len(rest) == 0 {
		if n.route == routeNone {
			return nil, nil, nil
		}
		return n, n.operation(method), id
	}
	segment, rest := rest[1:], rest[len(rest):]
	if i := bytes.IndexByte(segment, '/'); i >= 0 {
		segment, rest = segment[:i], segment[i:]
	}
	var found []byte
	for _, c := range n.literals {
		if c.segment == string(segment) {
			at, op, found = c.descend(method, rest, id)
			break
		}
	}
	// An empty context id matches, so that the error can explain ids. Other variables do not.
	if op != nil || n.wildcard == nil || len(segment) == 0 && id != nil {
		return at, op, found
	}
	if id == nil {
		id = segment
	}
	// A literal wins only for its own methods: GET .../messages/upsert reads a message by its id.
	if other, op, id := n.wildcard.descend(method, rest, id); op != nil || at == nil {
		return other, op, id
	}
	return at, nil, found
}

// match returns the core route of a raw path, and the id in it.
func match(path []byte) (r route, id []byte) {
	at, _, id := coreRoutes.find(nil, path)
	if at == nil {
		return routeNone, nil
	}
	return at.route, id
}

// validID says whether a context can have this id.
func validID(id string) bool {
	var room [maxID]byte
	_, ok := decodeID(&room, []byte(url.PathEscape(id)))
	return ok
}

// decodeID percent-decodes raw into buf, or returns raw itself where there is nothing to decode, and
// checks the rules for ids: 1 to 255 bytes of UTF-8, no control characters (Unicode's Cc), no slash.
func decodeID(buf *[maxID]byte, raw []byte) (id []byte, ok bool) {
	if bytes.IndexByte(raw, '%') < 0 {
		id = raw
	} else {
		if len(raw) > 3*maxID {
			return nil, false
		}
		n := 0
		for i := 0; i < len(raw); i++ {
			c := raw[i]
			if c == '%' {
				if c, ok = unhex(raw[i+1:]); !ok {
					return nil, false
				}
				i += 2
			}
			if n == maxID {
				return nil, false
			}
			buf[n] = c
			n++
		}
		id = buf[:n]
	}
	if len(id) == 0 || len(id) > maxID {
		return nil, false
	}
	for i := 0; i < len(id); {
		c := id[i]
		if c < utf8.RuneSelf {
			if c < ' ' || c == 0x7f || c == '/' {
				return nil, false
			}
			i++
			continue
		}
		r, size := utf8.DecodeRune(id[i:])
		if r == utf8.RuneError && size == 1 || unicode.IsControl(r) {
			return nil, false
		}
		i += size
	}
	return id, true
}

// unhex reads two hexadecimal digits.
func unhex(b []byte) (c byte, ok bool) {
	if len(b) < 2 {
		return 0, false
	}
	for _, d := range b[:2] {
		switch {
		case '0' <= d && d <= '9':
			d -= '0'
		case 'a' <= d|0x20 && d|0x20 <= 'f':
			d = d | 0x20 - 'a' + 10
		default:
			return 0, false
		}
		c = c<<4 | d
	}
	return c, true
}
