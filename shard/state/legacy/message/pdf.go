package message

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"io"
)

const (
	// pdfWindow is how much of a PDF is looked at in one go.
	pdfWindow = 4 << 10
	// pdfMost bounds what is looked at. The rest is taken to have as many pages.
	pdfMost = 4 << 20
	// bytesPerPage is for files that hide their pages in compressed streams.
	bytesPerPage = 50 << 10
)

// pdf counts the page objects, or takes the size for a measure.
func (f encoded) pdf() (pages int) {
	const mark = "/Type"
	var b [pdfWindow]byte
	for off := 0; off < pdfMost; off += pdfWindow - 32 {
		n := f.read(b[:], off)
		for i := 0; i+len(mark) < n && (i < pdfWindow-32 || n < pdfWindow); i++ {
			if b[i] != '/' || string(b[i:i+len(mark)]) != mark {
				continue
			}
			rest := b[i+len(mark) : n]
			for len(rest) > 0 && rest[0] <= ' ' {
				rest = rest[1:]
			}
			if len(rest) > 5 && string(rest[:5]) == "/Page" && (rest[5] < 'A' || rest[5] > 'z') {
				pages++
			}
		}
		if n < pdfWindow {
			break
		}
	}
	if size := f.len(); pages == 0 {
		pages = size/bytesPerPage + 1
	} else if size > pdfMost {
		pages = int(int64(pages) * int64(size) / pdfMost)
	}
	return pages
}

// Bounds of the work for the object streams of one PDF. Real ones have about 100 objects each, and
// a few KiB for each page.
const (
	inflatedMost = 16 << 20
	streamsMost  = 4096
)

// streamCost is the work of opening a stream, in inflated bytes.
const streamCost = 4 << 10

// inflation accounts for the bytes that are inflated from PDFs. The zero value has no limit.
type inflation struct {
	limited bool
	left    int64
}

// allow returns how many of n bytes may be inflated.
func (f *inflation) allow(n int64) int64 {
	if f.limited {
		return max(min(n, f.left), 0)
	}
	return n
}

// pdfWithStreams counts the page objects of a PDF, including those in compressed object streams,
// where most writers have put them since PDF 1.5. It returns 0 if it finds none. ok is false if
// the budget ran out.
func (f encoded) pdfWithStreams(budget *inflation) (pages int, ok bool) {
	encoding := base64.RawStdEncoding
	if bytes.ContainsAny(f, "-_") {
		encoding = base64.RawURLEncoding
	}
	file := make([]byte, encoding.DecodedLen(len(f)))
	// A damaged file counts as far as it decodes.
	n, _ := encoding.Decode(file, bytes.TrimRight(f, "="))
	file = file[:n]
	pages = countPages(file)
	var objects bytes.Buffer
	left := int64(inflatedMost)
	for range streamsMost {
		_, rest, _ := bytes.Cut(file, []byte("/ObjStm"))
		var found bool
		if _, file, found = bytes.Cut(rest, []byte("stream")); !found || left <= 0 {
			break
		}
		budget.left -= streamCost
		most := budget.allow(left)
		if most == 0 {
			return 0, false
		}
		source := bytes.NewReader(bytes.TrimLeft(file, "\r\n"))
		z, err := zlib.NewReader(source)
		if err != nil {
			continue // not compressed, so counted already; or encrypted
		}
		objects.Reset()
		inflated, _ := objects.ReadFrom(io.LimitReader(z, most))
		budget.left -= inflated
		if inflated == most && most < left {
			return 0, false
		}
		left -= inflated
		pages += countPages(objects.Bytes())
		file = file[len(file)-source.Len():]
	}
	return pages, true
}

// countPages counts the dictionaries of the type "Page".
func countPages(b []byte) (pages int) {
	for len(b) > 0 {
		_, rest, _ := bytes.Cut(b, []byte("/Type"))
		b = bytes.TrimLeft(rest, " \t\r\n")
		if len(b) > 5 && string(b[:5]) == "/Page" && (b[5] < 'A' || b[5] > 'z') {
			pages++
		}
	}
	return pages
}
