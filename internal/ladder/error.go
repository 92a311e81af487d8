package ladder

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

const (
	// MaxErrorText bounds the part of an error that is searched.
	MaxErrorText = 16 << 10
	// maxSoughtNames bounds the different names that are sought in it.
	maxSoughtNames = 1000
)

// Error is the error of a call. It may quote the conversation, so it is neither stored nor logged.
type Error struct {
	// Status is 0 if the client's SDK has failed before any request.
	Status int

	body   jsonscan.Fields
	object jsonscan.Fields // the one in body that describes the error
	text   string
	sought map[string]bool
}

// ReadError reads the body of a response, or the data of an event.
func ReadError(status int, body []byte) *Error {
	e := &Error{Status: status, sought: map[string]bool{}}
	text := body
	// The keys of an error, such as "code" and "message", blame no field of these names.
	if start, end, err := jsonscan.Document(body); err == nil {
		text = appendStrings(nil, body[start:end])
		e.body = jsonscan.ParseFields(body[start:end])
	}
	e.text = string(text[:min(len(text), MaxErrorText)])
	e.object = ErrorIn(e.body)
	if e.object == nil {
		e.object = ErrorIn(e.firstChoice())
	}
	if status/100 == 2 {
		e.Status = e.statusOfCode()
	}
	return e
}

// ErrorIn returns the object that describes an error in a body or an event, or nil.
func ErrorIn(data jsonscan.Fields) jsonscan.Fields {
	for _, e := range []jsonscan.Fields{data.Object("error"), data.Object("response").Object("error")} {
		if len(e) > 0 {
			return e
		}
	}
	if data.Text("type") == "error" || data.Text("error") != "" {
		return data
	}
	return nil
}

func (e *Error) firstChoice() jsonscan.Fields {
	choices := jsonscan.List(e.body.Get("choices"))
	if len(choices) == 0 {
		return nil
	}
	return jsonscan.ParseFields(choices[0])
}

// appendStrings appends the strings in a JSON value, each on a line.
func appendStrings(dst, value []byte) []byte {
	if value[0] == '"' {
		return append(jsonscan.Unescape(dst, value), '\n')
	}
	for _, element := range jsonscan.List(value) {
		dst = appendStrings(dst, element)
	}
	for _, f := range jsonscan.ParseFields(value) {
		if f.Name != "input" { // Pydantic repeats the whole message there
			dst = appendStrings(dst, f.Value)
		}
	}
	return dst
}

// invalidInput matches the codes and types of errors that blame the request, and otherCause those that
// OpenAI gives the same type.
var (
	invalidInput = regexp.MustCompile(`(?i)invalid|bad_?request|too_large|unsupported|image`)
	otherCause   = regexp.MustCompile(`(?i)rate_?limit|quota|api_?key|server_error`)
)

// statusOfCode returns the status that an error inside a successful response stands for.
func (e *Error) statusOfCode() int {
	code, _ := strconv.Atoi(strings.Trim(string(e.object.Get("code")), `"`))
	if 400 <= code && code < 600 {
		return code
	}
	names := e.object.Text("code") + " " + e.object.Text("type")
	if invalidInput.MatchString(names) && !otherCause.MatchString(names) {
		return http.StatusBadRequest
	}
	return e.Status
}

// Names reports whether the error has a name as a whole word.
func (e *Error) Names(name string) bool {
	if _, known := e.sought[name]; !known && len(e.sought) < maxSoughtNames {
		e.sought[name] = hasWord(e.text, name)
	}
	return e.sought[name]
}

func hasWord(text, word string) bool {
	// Scripts without case, such as Chinese, put no space around a name.
	isInWord := func(c rune) bool {
		return c == '_' || c == '-' || unicode.In(c, unicode.Lower, unicode.Upper, unicode.Digit)
	}
	for from := 0; word != ""; {
		at := strings.Index(text[from:], word)
		if at < 0 {
			break
		}
		before, _ := utf8.DecodeLastRuneInString(text[:from+at])
		from += at + len(word)
		after, _ := utf8.DecodeRuneInString(text[from:])
		if !isInWord(before) && !isInWord(after) {
			return true
		}
	}
	return false
}
