package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"io"
	"io/fs"
	"strings"
	"sync"

	"github.com/swaggest/swgui/v5/static"
)

//go:embed web
var web embed.FS

// Page is a file as it is sent.
type Page struct {
	Type   string // its media type
	ETag   string
	Policy string // value of Content-Security-Policy; empty for files that no browser shows
	Gzip   []byte // the file, compressed
	plain  func() []byte
}

// Plain returns the file for a client that does not take gzip.
func (p *Page) Plain() []byte { return p.plain() }

// Both policies allow requests to the node alone, and no other page to frame this one.
const (
	strict = "default-src 'none'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
	// consolePolicy: without a policy for trusted types, scripts cannot write markup at all.
	consolePolicy = strict + "; require-trusted-types-for 'script'; trusted-types 'none'"
	// docsPolicy: Swagger UI brings elements with styles of their own.
	docsPolicy = strict + "; script-src-attr 'none'"
)

// pages has the files by their path.
var pages = sync.OnceValue(func() map[string]*Page {
	all := map[string]*Page{
		"/":     document("index.html", "style.css", "main", consolePolicy, "script-src %script; style-src %style"),
		"/docs": document("docs.html", "docs.css", "docs", docsPolicy, "script-src 'self' %script; style-src 'self' 'unsafe-inline'"),
	}
	for name, media := range map[string]string{
		"swagger-ui.css": "text/css; charset=utf-8", "swagger-ui-bundle.js": "text/javascript; charset=utf-8",
	} {
		packed, err := fs.ReadFile(static.FS, name+".gz")
		must(err)
		all["/docs/"+name] = newPage(media, packed, func() []byte { return unpack(packed) })
	}
	return all
})

// Find returns the file at a path, or nil.
func Find(path string) *Page { return pages()[path] }

// document puts a style and a script into a page of web. %script and %style in sources stand for
// their hashes.
func document(page, style, script, policy, sources string) *Page {
	text, err := web.ReadFile("web/" + page)
	must(err)
	css, err := web.ReadFile("web/" + style)
	must(err)
	css = styleLayout.ReplaceAll(css, []byte("$1$2"))
	code, err := bundle(script)
	must(err)
	body := []byte(strings.NewReplacer("{{style}}", string(css), "{{script}}", code).Replace(string(text)))
	p := newPage("text/html; charset=utf-8", pack(body), func() []byte { return body })
	p.Policy = policy + "; " + strings.NewReplacer("%script", hash(code), "%style", hash(string(css))).Replace(sources)
	return p
}

func newPage(media string, packed []byte, plain func() []byte) *Page {
	sum := sha256.Sum256(packed)
	return &Page{Type: media, ETag: `"` + base64.RawURLEncoding.EncodeToString(sum[:12]) + `"`, Gzip: packed, plain: plain}
}

// hash names an inline style or script in a policy.
func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

func pack(plain []byte) []byte {
	var packed bytes.Buffer
	w, err := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	must(err)
	_, err = w.Write(plain)
	must(err)
	must(w.Close())
	return packed.Bytes()
}

func unpack(packed []byte) []byte {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	must(err)
	plain, err := io.ReadAll(r)
	must(err)
	return plain
}

// must stops at an error that only a faulty build can have: all input is part of the binary.
func must(err error) {
	if err != nil {
		panic("console: " + err.Error())
	}
}
