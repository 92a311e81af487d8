package turn

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLikenessOfTwoMessages(t *testing.T) {
	with := func(text string, files ...uint64) contents { return contents{[]byte(text), files} }
	note := func(size int) string { return "[" + strings.Repeat("x", size-2) + "]" }
	cases := []struct {
		name         string
		stored, sent contents
		want         likeness
	}{
		{"a dropped file", with("Look", 1, 2), with("Look", 2), onlyFilesDiffer},
		{"a note after the text", with("Look", 1), with("Look [image removed]"), onlyFilesDiffer},
		{"a note before the text", with("Look", 1), with("(image) Look"), onlyFilesDiffer},
		{"any note for a file alone", with("", 1), with("image removed"), onlyFilesDiffer},
		{"the longest notes", with("Look", 1, 2), with("Look " + note(2*maxFileNote)), onlyFilesDiffer},
		{"more than a note", with("Look", 1), with("Look " + note(maxFileNote+1)), otherText},
		{"more than a note for a file alone", with("", 1), with(note(maxFileNote + 1)), otherText},
		{"the user's words", with("Look", 1), with("Look again"), otherText},
		{"that end with a bracket", with("Look", 1), with("Look again :)"), otherText},
		{"or begin with one", with("Look", 1), with("Look (please) again"), otherText},
		{"a note although no file is gone", with("Look", 1), with("Look [sic]", 1), otherText},
		{"another file", with("Look", 1, 2), with("Look", 3), otherText},
		{"without retrieved text", with("Document. Why?"), with("Why?"), partOfText},
		{"a quarter shorter", with("abcdefgh"), with("uvwxyz"), shorterText},
		{"a correction", with("abcdefgh"), with("tuvwxyz"), otherText},
		{"no text", with("abc"), with(""), shorterText},
	}
	for _, c := range cases {
		assert.Equal(t, c.want, likenessOf(c.stored, c.sent), c.name)
	}
}

func TestReplacementOfAMessage(t *testing.T) {
	const (
		thinking = `{"type":"thinking","thinking":"hm","signature":"s"}`
		photo    = `{"type":"image_url","image_url":{"url":"u"}}`
		newText  = `{"type":"text","text":"new"}`
	)
	cases := []struct{ name, stored, sent, want string }{
		{"what belongs to the old text goes", `"content":"old","annotations":[1],"audio":{},"name":"ann","token_count":7,"x":1`,
			`"content":"new"`, `"content":"new","x":1`},
		{"a new name", `"content":"old","name":"ann"`, `"content":"new","name":"bob"`, `"content":"new","name":"bob"`},
		{"the text keeps its place", `"content":[{"type":"text","text":"old","citations":[1]},` + photo + `,{"type":"text","text":"more"}]`,
			`"content":"new"`, `"content":[` + newText + `,` + photo + `]`},
		{"resent reasoning is no text", `"content":[` + thinking + `]`, `"content":[` + thinking + `,` + newText + `]`, `"content":[` + thinking + `,` + newText + `]`},
		{"nothing is left", `"content":[{"type":"text","text":"old"}]`, `"content":[]`, `"content":""`},
		{"the request has a file", `"content":"old"`, `"content":[` + photo + `]`, `"content":[` + photo + `]`},
		{"parts would keep the old text", `"content":"old","parts":[{"type":"text","text":"old"}]`, `"content":"new"`, `"content":"new"`},
	}
	for _, c := range cases {
		stored := `{"seq":2,"role":"assistant","metadata":{"own":1},` + c.stored + `}`
		got := replacement([]byte(stored), []byte(`{"role":"assistant",`+c.sent+`}`), nil, 9)
		assert.JSONEq(t, `{"id":"msg_seq_2","role":"assistant","metadata":{"own":1,"gateway_edited":9},`+c.want+`}`, string(got), c.name)
	}
}

func TestMarksCountOnlyInTheMetadata(t *testing.T) {
	assert.False(t, IsDeclined([]byte(`{"role":"user","content":"What is gateway_declined?"}`)))
	assert.False(t, isFiltered([]byte(`{"role":"assistant","content":"That is content_filter."}`)))
	assert.False(t, isEdited([]byte(`{"role":"user","content":"What is gateway_edited?"}`)))
	assert.False(t, Fingerprint([]byte(`{"seq":1,"role":"user","content":"a","metadata":{"erased":true}}`)).IsBlank())
}

func TestReasoningAndMarkersAreNoFiles(t *testing.T) {
	const reply = `{"role":"assistant","parts":[{"type":"step-start"},{"type":"reasoning","text":"hm"},{"type":"text","text":"a"}]}`
	assert.Equal(t, contents{text: []byte("a")}, contentsOf([]byte(reply)))
	assert.Equal(t, Fingerprint([]byte(`{"role":"assistant","content":"a"}`)), Fingerprint([]byte(reply)))
}
