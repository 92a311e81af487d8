package chatfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

var update = flag.Bool("update", false, "rewrite the .golden files")

// printer writes down what Read finds.
type printer struct{ strings.Builder }

func (p *printer) Conversation(c *Conversation) error {
	fmt.Fprintf(p, "%s %s %s %s\n", c.ID, stamp(c.CreatedMs), stamp(c.UpdatedMs), c.Metadata)
	n := 0
	for m, err := range c.Messages {
		if err != nil || !json.Valid(m.JSON) || c.Metadata != nil && !json.Valid(c.Metadata) {
			panic(fmt.Sprintf("message %q, metadata %q: %v", m.JSON, c.Metadata, err))
		}
		fmt.Fprintf(p, "  %s %s\n", stamp(m.TimeMs), m.JSON)
		n++
	}
	if n != c.Len {
		panic("Len is wrong")
	}
	return nil
}

func (p *printer) Problem(err error) error {
	fmt.Fprintf(p, "problem: %v\n", err)
	return nil
}

func (p *printer) Check(message []byte) error {
	if o := value(message).object(); o.index("type") < 0 && (o.index("role") < 0 || o.get("content").isNull() && o.index("parts") < 0 && o.index("tool_calls") < 0) {
		return errors.New("it is no message")
	}
	return nil
}

func stamp(ms int64) string {
	if ms == 0 {
		return "-"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.999")
}

func printed(r io.Reader, opt Options) string {
	var p printer
	s, err := Read(r, opt, &p)
	if err != nil {
		return p.String() + "error: " + err.Error() + "\n"
	}
	fmt.Fprintf(&p, "{Format:%s Empty:%d Branches:%d}\n", s.Format, s.Empty, s.Branches)
	if s.Deleted+s.Subagents+s.Tied > 0 {
		fmt.Fprintf(&p, "{Deleted:%d Subagents:%d Tied:%d}\n", s.Deleted, s.Subagents, s.Tied)
	}
	return p.String()
}

func samples(t testing.TB) map[string][]byte {
	goldens, err := filepath.Glob("testdata/*.golden")
	require.NoError(t, err)
	require.NotEmpty(t, goldens)
	all := map[string][]byte{}
	for _, golden := range goldens {
		name := strings.TrimSuffix(golden, ".golden")
		all[name], err = os.ReadFile(name)
		require.NoError(t, err)
	}
	return all
}

// Each sample is read as its .golden file says, however it was saved.
func TestSamples(t *testing.T) {
	for name, text := range samples(t) {
		got := printed(bytes.NewReader(text), Options{})
		if *update {
			require.NoError(t, os.WriteFile(name+".golden", []byte(got), 0o644))
		}
		want, err := os.ReadFile(name + ".golden")
		require.NoError(t, err)
		require.Equal(t, string(want), got, name)
		wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(text)
		require.NoError(t, err)
		for how, saved := range map[string][]byte{
			"UTF-16":  wide,
			"Windows": append([]byte("\xef\xbb\xbf"), bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))...),
			"padded":  []byte("\n\n" + string(bytes.TrimSpace(text))),
		} {
			require.Equal(t, got, printed(iotest.OneByteReader(bytes.NewReader(saved)), Options{}), "%s, %s", name, how)
		}
	}
}

func TestWideTextWithoutAMarkIsRejected(t *testing.T) {
	for _, text := range []string{"role,content\nuser,hi", `{"messages":[{"role":"user","content":"hi"}]}`} {
		for _, wide := range []encoding.Encoding{
			unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM),
			unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM),
			utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), // its mark begins like that of UTF-16
			utf32.UTF32(utf32.BigEndian, utf32.UseBOM),
		} {
			saved, err := wide.NewEncoder().String(text)
			require.NoError(t, err)
			require.Contains(t, printed(strings.NewReader(saved), Options{}), "convert text to UTF-8", "%v", wide)
		}
	}
}

func TestCases(t *testing.T) {
	const hi, ok = `{"role":"user","content":"hi"}`, `{"id":"ok","messages":[{"role":"user","content":"hi"}]}`
	const okOut, csv = "ok - - \n  - " + hi + "\n", "chat_id,role,content,created_at\n"
	for _, c := range []struct {
		in   string
		opt  Options
		want []string // parts of the output, in order
	}{
		// A broken line of JSONL is named, and the others are read.
		{`{"messages":[` + hi + "\n" + ok, Options{}, []string{"problem: line 1: invalid JSON", okOut}},
		{`{"messages":[{"role":"user","content":"cut` + "\n" + ok, Options{}, []string{"problem: line 1: invalid JSON", okOut}},
		{ok + "\nnot json\n\n{\"messages\":[{\"role\":\"Alice\",\"content\":\"x\"}]}\n{\"text\":1}\n{\"messages\":[3]}", Options{}, []string{
			okOut, "line 2: invalid JSON", `line 4: message 1: its role "Alice" is not known; say what it is with --role "Alice=user"`,
			`line 5: it has no array "messages"`, "line 6: message 1: it is not a JSON object"}},
		{`{"messages":[{"role":"Alice","content":"hi"}]}`, Options{Roles: map[string]string{"alice": "user"}}, []string{hi}},
		{"[\n" + ok + ",\n{\"messages\":\n[NaN]}\n]", Options{}, []string{okOut, "error: line 4 (item 2): invalid JSON", "begins in line 3"}},
		{"[" + ok + ",", Options{}, []string{okOut, "it is truncated"}},
		{`{"conversations":[` + ok + `]}`, Options{}, []string{okOut}},
		{"[" + hi + "]\n[" + hi + "," + hi + "]\n", Options{}, []string{"import-", hi + "\nimport-"}},
		{"[[" + hi + "]]", Options{}, []string{"import-", hi}},
		{ok, Options{Columns: map[string]string{"conversation": ""}}, []string{"import-", `{"id":"ok"}`}},
		{`{"title":"a","url":"b"}`, Options{}, []string{"error: line 1: the file is neither"}},
		{`{"id":"x","current_node":"a","mapping":{"a":{"parent":"b"},"b":{"parent":"a"}}}`, Options{}, []string{"form a cycle"}},
		// Tables.
		{"Export of chats\nsep=;\n\nChat ID; Role ;Text\n;;\nc;USER;hi\nChat ID;Role;Text\n", Options{}, []string{"c - - \n  - " + hi + "\n{"}},
		{"thread\ttype\tbody\tposition\nc\tai\tb\t10\nc\thuman\ta\t9\n", Options{}, []string{`"a"`, `"b"`}},
		{csv + "c,user,q2,1740823300\nc,assistant,a1,1740823200\nc,user,q1,1740823200\n", Options{}, []string{"q1", "a1", "q2"}},
		{"chat_id, role, content\rc, user, \"hi\"\r", Options{}, []string{"c - - \n  - " + hi}},
		{csv + "c,user, hi,\n", Options{}, []string{`"content":" hi"`}},
		{csv + "c,user,NULL,NULL\n", Options{}, []string{`"content":"NULL"`}},
		{csv + "c,user,\"a\nb\",01/02/2024\nc,user,a,b,c\n,user,x,\nc,user,\xe9,\nd,user,fine,\n", Options{}, []string{
			`line 2: "created_at": "01/02/2024" is not an unambiguous time`, "line 4: the row has 5 cells and the header 4",
			`line 5: "chat_id" is empty`, "line 6: \"content\" is not UTF-8; save the file as CSV UTF-8, or convert it with iconv\n{Format"}},
		{csv + "c,user,hi,01/02/2024\n", Options{Columns: map[string]string{"time": ""}}, []string{`"metadata":{"created_at":"01/02/2024"}`}},
		{csv + "c,user,\"open,\nd,user,x,\n", Options{}, []string{"error: line 2: extraneous or missing \""}},
		{"room,role,content\nr,user,hi\ns,user,hi\n", Options{}, []string{"error: line 3: ", "different conversations", "conversation=room"}},
		{"room,who,said\nr,user,hi\n", Options{Columns: map[string]string{"conversation": "room", "role": "who", "content": "said"}}, []string{"r - - \n  - " + hi}},
		{"role,content\nuser,hi\n", Options{}, []string{"import-", hi}},
		{csv, Options{Columns: map[string]string{"order": "nr"}}, []string{`there is no column "nr"`}},
		{"a,b\n1,2\n", Options{}, []string{"the file is neither"}},
	} {
		got := printed(strings.NewReader(c.in), c.opt)
		rest := got
		for _, part := range c.want {
			var found bool
			_, rest, found = strings.Cut(rest, part)
			require.True(t, found, "%s\nis read as\n%s\nwithout %s", c.in, got, part)
		}
	}
}

// The id of a conversation without one depends on nothing but its content, in every version.
func TestDerivedID(t *testing.T) {
	for _, text := range []string{
		`{"messages":[{"role":"user","content":"é"}]}`,
		"\n[ {\"content\": \"\\u00e9\",\n \"role\": \"user\"} ]",
	} {
		id, _, _ := strings.Cut(printed(strings.NewReader(text), Options{}), " ")
		require.Equal(t, "import-e0db42f8f45e84d5254bd009", id)
	}
}

func TestTimes(t *testing.T) {
	for _, text := range []string{
		"2025-03-14T10:30:00.123Z", "2025-03-14 11:30:00.123456+01", "2025-03-14 10:30:00.123", "2025-03-14 10:30:00.123 UTC",
		"2025-03-14 05:30:00.123 -0500", "14.03.2025 10:30:00.123", "1741948200.123", "1741948200123", "1741948200123456", "1741948200123456789",
	} {
		ms, err := parseTime(text)
		require.NoError(t, err)
		require.EqualValues(t, 1741948200123, ms, text)
	}
	for _, text := range []string{"03/04/2025", "45730.4375", "20250314", "1.74E+12", "1969-12-31", "2025-03-14 10:30:00 CET", "NaN", "20250314103000"} {
		_, err := parseTime(text)
		require.Error(t, err, text)
	}
}

// FuzzRead wants no panic, and valid JSON in all that is handed out.
func FuzzRead(f *testing.F) {
	for _, text := range samples(f) {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		require.NotEmpty(t, printed(bytes.NewReader(text), Options{}))
	})
}
