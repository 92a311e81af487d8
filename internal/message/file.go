package message

import (
	"bytes"
	"encoding/base64"
	"path"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// fileOf reads the address of a file, which may be a data URL. kind is its media type, if that is
// known otherwise.
func fileOf(url, kind, name []byte) File {
	f := File{Type: kind, Name: name}
	if len(url) < 3 || url[0] != '"' {
		return f
	}
	if !bytes.HasPrefix(url, []byte(`"data:`)) && !bytes.HasPrefix(url, []byte(`"DATA:`)) {
		if isBase64(jsonscan.Text(nil, url)) {
			f.Data = url // some leave "data:application/pdf;base64," out
		} else {
			f.URL = url
		}
		return f
	}
	if bytes.IndexByte(url, '\\') >= 0 {
		url = quoted(plain(url))
	}
	head, data, _ := bytes.Cut(url[len(`"data:`):len(url)-1], []byte(","))
	mediaType, _, _ := bytes.Cut(head, []byte(";"))
	if len(mediaType) > 0 {
		f.Type = quoted(string(mediaType))
	}
	if !bytes.HasSuffix(head, []byte(";base64")) {
		data = []byte(base64.StdEncoding.EncodeToString(unpercent(data)))
	}
	f.Data = append(append([]byte{'"'}, data...), '"')
	return f
}

// unpercent decodes %41 to A.
func unpercent(s []byte) []byte {
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if s[i] == '%' && i+2 < len(s) && isHex(s[i+1]) && isHex(s[i+2]) {
			out = append(out, hexDigit(s[i+1])<<4|hexDigit(s[i+2]))
			i += 2
		} else {
			out = append(out, s[i])
		}
	}
	return out
}

func isHex(c byte) bool { return c >= '0' && c <= '9' || c|0x20 >= 'a' && c|0x20 <= 'f' }

func hexDigit(c byte) byte {
	if c <= '9' {
		return c - '0'
	}
	return c | 0x20 - 'a' + 10
}

// extensions are the media types of files that are named by an address only.
var extensions = map[string]string{
	".png": "image/png", ".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".gif": "image/gif", ".webp": "image/webp",
	".pdf": "application/pdf", ".txt": "text/plain", ".md": "text/markdown", ".csv": "text/csv", ".html": "text/html",
	".wav": "audio/wav", ".mp3": "audio/mpeg", ".mp4": "video/mp4", ".webm": "video/webm", ".mov": "video/quicktime",
}

// kind returns the media type, "" if nothing tells it.
func (f *File) kind() string {
	t, _, _ := strings.Cut(strings.ToLower(plain(f.Type)), ";")
	if strings.Trim(t, "abcdefghijklmnopqrstuvwxyz0123456789/+.-_*") != "" {
		t = "" // no media type, whatever it is
	}
	if t != "" && !strings.HasSuffix(t, "/*") {
		if t == "image/jpg" {
			return "image/jpeg"
		}
		return t
	}
	for _, name := range [...][]byte{f.Name, f.URL} {
		name, _, _ := strings.Cut(plain(name), "?")
		if found := extensions[strings.ToLower(path.Ext(name))]; found != "" {
			return found
		}
	}
	if sniffed := f.sniff(); sniffed != "" {
		return sniffed
	}
	return t
}

// signatures are the beginnings of common files in base64.
var signatures = [...]struct{ head, kind string }{
	{"iVBORw0KGgo", "image/png"}, {"/9j/", "image/jpeg"}, {"R0lGOD", "image/gif"}, {"JVBERi0", "application/pdf"},
}

// repair gives the data the standard alphabet of base64 with padding, and a file whose beginning
// tells its type that type. Google's SDK for Python writes the URL-safe alphabet, and uploads are
// often labeled by their file name.
func (f *File) repair() (relabeled, recoded bool) {
	if len(f.Data) < 3 {
		return false, false
	}
	if data := f.Data[1 : len(f.Data)-1]; len(data)%4 > 1 || bytes.ContainsAny(data, "-_\\ ") {
		text := jsonscan.Text(nil, f.Data)
		out := append(make([]byte, 0, len(text)+5), '"')
		for _, c := range text {
			if v := digit(c); v != 0xff {
				out = append(out, base64Digits[v])
			} else if c > ' ' && c != '=' {
				return false, false // not base64 at all
			}
		}
		out = append(out, "==="[:-(len(out)-1)&3]...)
		f.Data, recoded = append(out, '"'), !bytes.Equal(out[1:], text)
	}
	if kind := f.sniff(); kind != "" && kind != plain(f.Type) {
		f.Type, relabeled = quoted(kind), true
	}
	return relabeled, recoded
}

const base64Digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

// sample returns the file with only the beginning of its data, which is enough to tell whether a
// provider can read it.
func (f *File) sample() File {
	const most = 4 << 10
	sample := *f
	if len(f.Data) > most+2 {
		sample.Data = append(f.Data[:most+1:most+1], '"')
	}
	return sample
}

// count returns what the file adds to a request, and the longer side of an image in pixels.
func (f *File) count() (n fileCount, side int) {
	switch kind := f.kind(); {
	case strings.HasPrefix(kind, "image/"):
		n.images = 1
		// A PDF with the label of an image has no sides, and would be inflated at every read.
		if len(f.Data) > 2 && !encoded(f.Data[1:]).isPDF() {
			m, _ := ReadMedia(f.Data[1 : len(f.Data)-1])
			side = max(m.Width, m.Height)
		}
		if side > largeSide {
			n.large = 1
		}
	case !strings.HasPrefix(kind, "video/") && !strings.HasPrefix(kind, "audio/"):
		n.documents = 1
	}
	n.all = 1
	return n, side
}

// cannotShow is the note for a file that the provider does not read.
const cannotShow = "a file that cannot be shown"

// note returns a text, as JSON string, that stands for the file.
func (f *File) note(what string) []byte {
	return joined([][]byte{quoted("(" + what + ": "), f.name(), quoted(")")}, "")
}

// isText reports whether the file is plain text in some syntax.
func (f *File) isText() bool {
	kind := f.kind()
	return strings.HasPrefix(kind, "text/") || slices.Contains([]string{"application/json", "application/xml", "application/yaml", "application/x-yaml"}, kind)
}

// sniff tells the type from the first bytes of the data.
func (f *File) sniff() string {
	for _, s := range signatures {
		if len(f.Data) > 1 && bytes.HasPrefix(f.Data[1:], []byte(s.head)) {
			return s.kind
		}
	}
	var head [12]byte
	if len(f.Data) > 1 && encoded(f.Data[1:]).read(head[:], 0) == len(head) && string(head[:4]) == "RIFF" && string(head[8:]) == "WEBP" {
		return "image/webp"
	}
	return ""
}

// picture reports whether the file is a picture.
func (f *File) picture() bool { return strings.HasPrefix(f.kind(), "image/") }

// commonPicture reports whether the file is a picture of a type that every provider reads, as far
// as its type is known. HEIC and SVG are not.
func (f *File) commonPicture() bool {
	return slices.Contains([]string{"image/png", "image/jpeg", "image/gif", "image/webp", "image/*"}, f.kind())
}

// emptyData is File.Data of a file without any bytes, which providers reject.
var emptyData = []byte(`""`)

// content returns the text of a text file, "" if there is none.
func (f *File) content() string {
	b, err := base64.StdEncoding.DecodeString(plain(f.Data))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(strings.ToValidUTF8(string(b), "\uFFFD"))
}

// kept reports whether only the provider that has the file can read its address.
func (f *File) kept() bool {
	url := plain(f.URL)
	return len(f.Data) == 0 && (!strings.HasPrefix(url, "http") || strings.HasPrefix(url, "https://generativelanguage.googleapis.com/"))
}

// address returns the URL of the file, a data URL if it is here.
func (f *File) address() []byte {
	if len(f.Data) < 3 {
		return f.URL
	}
	kind := f.kind()
	if kind == "" {
		kind = "application/octet-stream"
	}
	out := make([]byte, 0, len(f.Data)+len(kind)+16)
	out = append(append(append(out, `"data:`...), kind...), `;base64,`...)
	return append(out, f.Data[1:]...)
}

// name returns a name for the file, made up from its type if it has none.
func (f *File) name() []byte {
	if len(f.Name) > 2 {
		return f.Name
	}
	_, ending, _ := strings.Cut(f.kind(), "/")
	if ending == "" || ending == "octet-stream" || ending == "*" {
		return quoted("file")
	}
	return quoted("file." + ending)
}
