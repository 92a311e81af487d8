package turn

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
)

// parse turns words into messages: capitals are replies, "sys" is a system message, "tool" a call
// and its result, "tool2" the same with other arguments, "think" an item of reasoning, and "_" an
// empty reply.
func parse(words string) (list [][]byte) {
	for word := range strings.FieldsSeq(words) {
		role := "user"
		switch {
		case strings.HasPrefix(word, "tool"):
			const call = `{"role":"assistant","content":"Wait","tool_calls":[{"id":"c","type":"function","function":{"arguments":%q}}]}`
			list = append(list, fmt.Appendf(nil, call, word), []byte(`{"role":"tool","tool_call_id":"c","content":"17"}`))
			continue
		case word == "think":
			list = append(list, []byte(`{"type":"reasoning","id":"rs_1","summary":[],"encrypted_content":"secret"}`))
			continue
		case strings.HasPrefix(word, "sys"):
			role = "system"
		case word == "_":
			role, word = "assistant", ""
		case word[0] >= 'A' && word[0] <= 'Z':
			role = "assistant"
		}
		list = append(list, fmt.Appendf(nil, `{"role":%q,"content":%q}`, role, word))
	}
	return list
}

// testLog is a Log made of words. "-a" is a deleted message, "a>b" a replaced one, "x" a purged
// one, "x:a" a purged one that the leader remembers, "!a" a declined one, "+A" a reply that no
// turn has generated, "A." one that the user has stopped, and "=b" the stored text of an edit.
type testLog []struct {
	shown, former, resent, declined Print
	live, purged, edit              bool
	firstText                       string
}

var testPrints Prints

func newLog(words string) (log testLog) {
	printOf := func(word string) Print {
		text, supplied := strings.CutPrefix(word, "+")
		print := testPrints.Of(parse(text)[0])
		print.recorded = print.reply && !supplied
		print.stopped = strings.HasSuffix(word, ".")
		return print
	}
	for word := range strings.FieldsSeq(words) {
		if strings.HasPrefix(word, "tool") {
			log = append(log, testLog{{shown: printOf(word), live: true}, {shown: testPrints.Of(parse(word)[1]), live: true}}...)
			continue
		}
		log = append(log, testLog{{}}...)
		place := &log[len(log)-1]
		former, shown, replaced := strings.Cut(word, ">")
		place.firstText = strings.TrimPrefix(former, "-")
		switch {
		case word == "x":
			place.purged = true
		case strings.HasPrefix(word, "x:"):
			place.purged, place.former = true, printOf(word[2:])
		case word[0] == '-':
			place.former = printOf(word[1:])
		case word[0] == '=':
			place.former, place.edit = printOf(word[1:]), true
		case word[0] == '!':
			place.declined = printOf(word[1:])
		case replaced:
			place.live, place.former, place.shown = true, printOf(former), printOf(shown)
		default:
			place.live, place.shown = true, printOf(word)
		}
	}
	return log
}

func (l testLog) Last() uint64             { return uint64(len(l)) }
func (l testLog) Shown(place uint64) Print { return l[place-1].shown }

func (l testLog) Former(place uint64) (Print, bool) { return l[place-1].former, l[place-1].purged }

func (l testLog) Declined(place uint64) Print { return l[place-1].declined }

func (l testLog) Resent(place uint64) Print { return l[place-1].resent }

func (l testLog) IsEdit(place uint64) bool { return l[place-1].edit }

func (l testLog) IsFromTurn(place uint64) bool { return l[place-1].shown.recorded }

func (l testLog) FirstText(place uint64) []byte { return []byte(l[place-1].firstText) }

func (l testLog) CountPurged(from, to uint64) (n int) {
	for ; from <= to; from++ {
		if l[from-1].purged {
			n++
		}
	}
	return n
}

func (l testLog) Down(place uint64) uint64 {
	for place > 0 && !l[place-1].live {
		place--
	}
	return place
}

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		name, stored, sent, fresh string
		cut                       uint64
		purged                    []int
		differs, revives, suspect bool
		Options
	}{
		{name: "first turn", sent: "a A b", fresh: "a A b"},
		{name: "only new", stored: "a A", sent: "b", fresh: "b"},
		{name: "the same question again", stored: "a A", sent: "a", fresh: "a"},
		{name: "whole history", stored: "sys a A b B", sent: "a A b B c", fresh: "c"},
		{name: "sliding history", stored: "a A b B", sent: "b B c", fresh: "c"},
		{name: "begins with the last reply", stored: "a A b B", sent: "B c", fresh: "c"},
		{name: "begins with an older reply", stored: "a A b B", sent: "A c", fresh: "A c", differs: true},
		{name: "greeting", stored: "G a A", sent: "G a A b", fresh: "b"},
		{name: "edit after a greeting", stored: "G a tool A", sent: "G b", fresh: "b", cut: 2},
		{name: "regenerate after a greeting", stored: "G a A", sent: "G a", cut: 3},
		{name: "second visit", stored: "sys G a A b B", sent: "G c", fresh: "G c"},
		{name: "with the same question", stored: "G a A b B", sent: "G a", fresh: "G a"},
		{name: "with a long greeting", stored: "G H I a A b B", sent: "G H I c", fresh: "G H I c"},
		{name: "with a lookup before it", stored: "tool G a A b B", sent: "G c", fresh: "G c"},
		{name: "with a stored greeting", stored: "G a A b B G", sent: "G c", fresh: "c"},
		{name: "after a purge", stored: "G x:a A b B", sent: "G c", fresh: "G c"},
		{name: "after a purged second question", stored: "G a A x:b B", sent: "G c", fresh: "G c"},
		{name: "after a forgotten older question", stored: "G x A b B", sent: "G c", fresh: "G c"},
		{name: "after a forgotten newest question", stored: "G a A b B G x C", sent: "G c", fresh: "c", suspect: true},
		{name: "and a later exchange", stored: "G a A b B G x C Again d D", sent: "G e", fresh: "G e"},
		{name: "and its retry", stored: "G a A b B G c C", sent: "G c", cut: 8, Options: Options{Retry: true}},
		{name: "and its next turn", stored: "G a A b B G c C", sent: "G c C d", fresh: "d"},
		{name: "and an interrupted reply", stored: "G a A b B G a Half", sent: "G a Ha d", fresh: "Ha d", cut: 8},
		{name: "and a failed first turn", stored: "G a A b B", sent: "G c Sorry d", fresh: "G c Sorry d"},
		{name: "third visit", stored: "G H a A b B G H c C d D", sent: "G H e", fresh: "G H e"},
		{name: "greeting whose end varies", stored: "G H a A b B", sent: "G I c", fresh: "G I c"},
		{name: "greeting whose start varies", stored: "H G a A b B", sent: "I G c", fresh: "I G c"},
		{name: "greeting of the second visit", stored: "G H a A b B G I c C d D", sent: "G I e", fresh: "G I e"},
		{name: "greeting before the last messages", stored: "G a A b B c C", sent: "G B c", cut: 7, differs: true},
		{name: "recorded edit after a greeting", stored: "G a A b B", sent: "G c", fresh: "c", cut: 2, Options: Options{Record: true}},
		{name: "only declined turns resent", stored: "a A !b !c", sent: "c Sorry d", fresh: "c Sorry d"},
		{name: "placeholder of an earlier refusal", stored: "a Sorry b B !c", sent: "b B c Sorry d", fresh: "c Sorry d"},
		{name: "periodic", stored: "a A a A", sent: "a A a A a", fresh: "a"},
		{name: "first reply regenerated", stored: "a tool Old a Older a A", sent: "a A b", fresh: "b", differs: true},
		{name: "later question repeated", stored: "z Z a Old a A", sent: "a A b", fresh: "b"},
		{name: "client has more", stored: "a OK", sent: "a OK b OK c", fresh: "b OK c"},
		{name: "tool steps", stored: "a tool A", sent: "a tool A b", fresh: "b"},
		{name: "hidden tool steps", stored: "a tool A b tool tool B", sent: "a A b B c", fresh: "c"},
		{name: "hidden calls", stored: "a tool A", sent: "a Wait A b", fresh: "b"},
		{name: "regenerate with hidden tool steps", stored: "a tool A b tool B", sent: "a A b", cut: 6},
		{name: "regenerate", stored: "a A b B", sent: "a A b", cut: 4},
		{name: "edit", stored: "a OK b OK c OK", sent: "a OK d", fresh: "d", cut: 3},
		{name: "edit during another turn", stored: "a A b B", sent: "a A c", fresh: "c", Options: Options{Overlapped: true}},
		{name: "question stored by the application", stored: "a A b", sent: "b"},
		{name: "note of another writer", stored: "a A note", sent: "a A b", fresh: "b"},
		{name: "reply of another writer", stored: "a A Note", sent: "a A b", fresh: "b"},
		{name: "client has less of a stopped reply", stored: "a Half", sent: "a Ha b", fresh: "Ha b", cut: 2},
		{name: "and it has the record of a stop", stored: "a Half.", sent: "a Ha b", fresh: "Ha b", cut: 2},
		{name: "and its question had retrieved text", stored: "a1 Half.", sent: "a Ha b1", fresh: "b1", differs: true},
		{name: "and it is joined with a step", stored: "a1 tool Half.", sent: "a WaitHa b1", fresh: "b1", differs: true},
		{name: "and the back end has deleted it", stored: "a -Half.", sent: "a Ha b", fresh: "b"},
		{name: "another short reply after a stop", stored: "a1 Half.", sent: "a Hm b", fresh: "a Hm b", differs: true},
		{name: "corrected reply after a dropped one", stored: "a Half b B", sent: "a b New c", fresh: "New c", cut: 4, differs: true},
		{name: "regenerate after a summary", stored: "a A b B c C", sent: "a A sum c", cut: 6, differs: true},
		{name: "and its question is yes", stored: "a A yes B yes C", sent: "a A sum yes", cut: 6, differs: true},
		{name: "edit after a known summary", stored: "a A b B c C", sent: "a A sum d", fresh: "d", cut: 5, differs: true,
			Options: Options{KnownSummary: Summary{Hash: testPrints.Of(parse("sum")[0]).hash, Through: 4}}},
		{name: "regenerate after only a known summary", stored: "a A b B c C", sent: "sum c", cut: 6, differs: true,
			Options: Options{KnownSummary: Summary{Hash: testPrints.Of(parse("sum")[0]).hash, Through: 4}}},
		{name: "that may precede any question", stored: "a A b B c C", sent: "sum d", fresh: "sum d",
			Options: Options{KnownSummary: Summary{Hash: testPrints.Of(parse("sum")[0]).hash, Through: 4}}},
		{name: "summary before a changed reply", stored: "a A b B c Half", sent: "a A sum c Ha d", fresh: "Ha d", cut: 6, differs: true},
		{name: "edit after shortened replies", stored: "z Z a Long b Longer c C", sent: "a L b Lo d", fresh: "Lo d", cut: 6, differs: true},
		{name: "preamble and question are one exchange", stored: "z Z doc a A", sent: "doc a B c", fresh: "doc a B c", differs: true},
		{name: "joined texts of a deleted reply", stored: "z Z a tool -A", sent: "a WaitA b", fresh: "b"},
		{name: "and of an edited last message", stored: "z Z a tool -A +New", sent: "a WaitA b", fresh: "b"},
		{name: "an edit's text is no question before a closing block", stored: "a>z =z +A b B", sent: "a A b", cut: 5},
		{name: "edit of a deleted question", stored: "a A -b B", sent: "a A c", fresh: "c", cut: 3},
		{name: "and of an older one", stored: "a A -b B c C", sent: "a A d", fresh: "d", cut: 3},
		{name: "edit before a constant message", stored: "a s A b s B c s C", sent: "a s A d s", fresh: "d s", cut: 4},
		{name: "regenerate with other documents", stored: "a A sys1 b B", sent: "a A sys2 b", fresh: "sys2 b", cut: 3},
		{name: "and with the same", stored: "a A sys1 b B", sent: "a A sys1 b", cut: 5},
		{name: "branch after a deleted reply", stored: "a -A -b -B c C", sent: "a A b B d", fresh: "b B d", cut: 2},
		{name: "closing block before a deleted reply", stored: "a +U s -A", sent: "a A b U s", fresh: "b U s", differs: true},
		{name: "hidden closing block", stored: "a -+U -s A", sent: "a A b U s", fresh: "b U s"},
		{name: "draft after the first answer", stored: "a tool A", sent: "a A sys", fresh: "sys"},
		{name: "client drops a stopped reply", stored: "a Half", sent: "a b", fresh: "b"},
		{name: "regenerate after a dropped reply", stored: "a A b Half c C", sent: "a A b c", cut: 6, differs: true},
		{name: "edit after a dropped reply", stored: "a A b Half c C", sent: "a A b d", fresh: "d", cut: 5, differs: true},
		{name: "edit after a dropped answer", stored: "a A b tool Half c C", sent: "a A b d", fresh: "d", cut: 7},
		{name: "two dropped replies", stored: "a A b Half c Less", sent: "a A b c d", fresh: "d", differs: true},
		{name: "regenerate after a dropped first reply", stored: "a Half b B", sent: "a b", cut: 4},
		{name: "edit after another writer's reply", stored: "a A +Note b B", sent: "a A c", fresh: "c", cut: 4, differs: true},
		{name: "dropped reply during another turn", stored: "a A b Half c C", sent: "a A b d", fresh: "d", differs: true, Options: Options{Overlapped: true}},
		{name: "closing block", stored: "a +U s A", sent: "a A b U s", fresh: "b U s", differs: true},
		{name: "and its third turn", stored: "a +U s A b +U s B", sent: "a A b B c U s", fresh: "c U s", differs: true},
		{name: "and only new messages", stored: "a +U s A", sent: "b U s", fresh: "b U s"},
		{name: "and the same one", stored: "a +U s A b +U s B", sent: "b U s", fresh: "b U s"},
		{name: "and a lost response", stored: "a +U s A b +U s B", sent: "b U s", cut: 8, Options: Options{Retry: true}},
		{name: "and a regeneration", stored: "a +U s A b +U s B", sent: "a A b U s", cut: 8, differs: true},
		{name: "and an edit", stored: "a +U s A b +U s B", sent: "a A c U s", fresh: "c U s", cut: 5, differs: true},
		{name: "and the same question", stored: "yes +U s A", sent: "yes A yes U s", fresh: "yes U s", differs: true},
		{name: "and equal replies to all", stored: "a +U s OK b +U s OK", sent: "a OK b OK c U s", fresh: "c U s", differs: true},
		{name: "and an empty reply", stored: "a +U s _", sent: "b U s", fresh: "b U s"},
		{name: "and a tool step", stored: "a +U s tool A", sent: "a A b U s", fresh: "b U s", differs: true},
		{name: "longer closing block", stored: "a doc +U s +V t A", sent: "b doc U s V t", fresh: "b doc U s V t"},
		{name: "closing block whose end varies", stored: "a +U s1 A", sent: "a A b U s2", fresh: "b U s2", differs: true},
		{name: "regenerate an imported history", stored: "a +A b +B c C", sent: "a A b B c", cut: 6},
		{name: "regenerate after retrieved text", stored: "a1 A b1 B", sent: "a A b1", cut: 4, differs: true},
		{name: "and an edited reply", stored: "a1 A>+Z b1 B", sent: "a Z b1", cut: 4, differs: true},
		{name: "constant preamble", stored: "doc a A", sent: "doc b", fresh: "doc b"},
		{name: "prefill", stored: "a P A", sent: "a P", fresh: "a P"},
		{name: "paused reply", stored: "a A", sent: "a A"},
		{name: "lost response", stored: "a A b B", sent: "b", cut: 4, Options: Options{Retry: true}},
		{name: "retry of another request", stored: "a A", sent: "b", fresh: "b", Options: Options{Retry: true}},
		{name: "removed in between", stored: "a A -b B", sent: "a A b B c", fresh: "c"},
		{name: "after a regenerate", stored: "a A b -Old B", sent: "a A b B c", fresh: "c"},
		{name: "purged at the end", stored: "a A x x", sent: "a A b B c", fresh: "c", purged: []int{2, 3}},
		{name: "all purged", stored: "x x", sent: "a A b", fresh: "b", purged: []int{0, 1}},
		{name: "purged, and not resent", stored: "a A x x", sent: "a A c", fresh: "c"},
		{name: "another conversation", stored: "a A", sent: "b B c", fresh: "b B c", differs: true},
		{name: "compaction", stored: "a A b B c C", sent: "sum c C d", fresh: "d", differs: true},
		{name: "compaction that keeps the start", stored: "a A b B c C", sent: "a sum C d", fresh: "d", differs: true},
		{name: "deleted by the client", stored: "a A b B c C", sent: "a A c C d", fresh: "d", differs: true},
		{name: "corrected by the client", stored: "a A b B c C", sent: "z A b B c C d", fresh: "d", differs: true},
		{name: "repaired arguments", stored: "a tool A", sent: "a tool2 A b", fresh: "b", differs: true},
		{name: "retrieved text", stored: "a1 A", sent: "a A b", fresh: "b", differs: true},
		{name: "time in each question", stored: "a1 A b1 B", sent: "a A b B c1", fresh: "c1", differs: true},
		{name: "and equal replies", stored: "a1 OK b1 OK", sent: "a OK b OK c1", fresh: "c1", differs: true},
		{name: "joined texts", stored: "a tool A", sent: "a WaitA b", fresh: "b"},
		{name: "older joined texts", stored: "a tool A b B", sent: "a WaitA b B c", fresh: "c"},
		{name: "joined texts and retrieved text", stored: "a1 tool A b1 tool B", sent: "a WaitA b WaitB c1", fresh: "c1", differs: true},
		{name: "joined texts in a sliding history", stored: "a tool A b tool tool B", sent: "b WaitWaitB c", fresh: "c"},
		{name: "and their regeneration", stored: "a tool A b tool B c tool C", sent: "b WaitB c", cut: 10},
		{name: "joined before an edit", stored: "a tool A b tool B>New", sent: "b WaitB c", fresh: "c"},
		{name: "joined without a call", stored: "z Z a More A b B", sent: "z Z a MoreA b B c", fresh: "c"},
		{name: "texts of two answers", stored: "z Z a A b B", sent: "b AB c", fresh: "b AB c", differs: true},
		{name: "dropped empty reply", stored: "a A b _", sent: "a A b c", fresh: "c"},
		{name: "resent empty reply", stored: "a A b think _", sent: "a A b think _ c", fresh: "c"},
		{name: "only empty replies", stored: "a _", sent: "a _ b", fresh: "b"},
		{name: "system message after an empty reply", stored: "a A b _", sent: "a A b sys c", fresh: "sys c"},
		{name: "stale copy of an edit", stored: "a>z A b B", sent: "a A b B c", fresh: "c"},
		{name: "stale copy of a deleted reply", stored: "a A b -B", sent: "a A b B c", fresh: "c"},
		{name: "regenerate after an edit of the question", stored: "a A b>z B", sent: "a A b", cut: 4},
		{name: "stale copy of the only reply", stored: "a A b B>+New", sent: "b B c", fresh: "c"},
		{name: "and of an edited last message", stored: "a A b -B +New", sent: "a A b B c", fresh: "c"},
		{name: "and a later turn", stored: "a A b -B +New c C", sent: "a A b B c C d", fresh: "d"},
		{name: "only a deleted reply resent", stored: "a A b -B", sent: "b B c", fresh: "c"},
		{name: "and after retrieved text", stored: "a A b1 -B", sent: "a A b B c", fresh: "c", differs: true},
		{name: "regenerate after a deleted reply", stored: "a -A b B", sent: "a A b", cut: 4},
		{name: "edit of a question whose reply is deleted", stored: "a A b -B", sent: "a A c", fresh: "c", cut: 3},
		{name: "or purged", stored: "a A b x:B", sent: "a A c", fresh: "c", cut: 3},
		{name: "joined texts before a note", stored: "z Z a tool A +Note", sent: "a WaitA b", fresh: "b"},
		{name: "client drops a stopped answer", stored: "a tool Half", sent: "a b", fresh: "b"},
		{name: "earlier branch", stored: "a A b -B New", sent: "a A b B c", fresh: "B c", cut: 4},
		{name: "only purged ones resent", stored: "a A x x", sent: "b B c", fresh: "c", purged: []int{0, 1}},
		{name: "purged reply resent", stored: "a A b x", sent: "b B c", fresh: "c", purged: []int{1}},
		{name: "purged reply to retrieved text", stored: "a A b1 x", sent: "a A b B c", fresh: "c", purged: []int{3}, differs: true},
		{name: "and hidden tool steps", stored: "a A b1 tool x", sent: "a A b B c", fresh: "c", purged: []int{3}, differs: true},
		{name: "edit before a purged reply", stored: "a A b B c x", sent: "a A d D e", fresh: "d D e", cut: 3},
		{name: "purged first reply before a side request", stored: "a x side S", sent: "a A b", fresh: "b", cut: 2, purged: []int{1}},
		{name: "purged later reply before a side request", stored: "a A b x:B side S", sent: "b B c", fresh: "c", cut: 4, purged: []int{1}},
		{name: "retry after a purged reply", stored: "z Z a1 x:A b B", sent: "a A b", cut: 6, purged: []int{1}, differs: true},
		{name: "and after a summary", stored: "a x:A side S sum b B", sent: "sum A b", cut: 7, purged: []int{1}},
		{name: "and forgotten", stored: "a A b x side S", sent: "b B c", fresh: "c", cut: 4, purged: []int{1}},
		{name: "and after new state", stored: "a A b x:B side S", sent: "state b B c", fresh: "c", cut: 4, purged: []int{2}, differs: true},
		{name: "only a purged reply is shared", stored: "z Z a1 x:A side S", sent: "a A b", fresh: "b", cut: 4, purged: []int{1}, differs: true},
		{name: "and regenerated with other retrieved text", stored: "z Z a1 x:A b1 B", sent: "a A b2", fresh: "b2", cut: 4, purged: []int{1}, differs: true},
		{name: "and followed by an unseen reply", stored: "old a x:A b Verdict", sent: "new a A b B c", fresh: "B c", cut: 5, purged: []int{2}, differs: true},
		{name: "purged greeting", stored: "x:G a A", sent: "G b", fresh: "G b", purged: []int{0}, differs: true},
		{name: "state is no second copy", stored: "old x:a Wait tool x:A b B", sent: "new a A b B c", fresh: "c", purged: []int{1, 2}, differs: true},
		{name: "live text is no copy", stored: "z Z x:a x:A x:c -Old x:b c C", sent: "z Z b A c C d", fresh: "d", purged: []int{2, 3}},
		{name: "last question in a tool loop", stored: "z Z x:a A b1 tool", sent: "z Z b2 tool", differs: true},
		{name: "and purged itself", stored: "z Z x:a A x:b1 tool", sent: "z Z b2 tool", purged: []int{2}, differs: true},
		{name: "asked twice, and changed once", stored: "x:a A x:a B", sent: "a A a2 B c", fresh: "c", purged: []int{0, 2}},
		{name: "and its reply purged", stored: "x:a x:A x:a B", sent: "a2 A a B c", fresh: "c", purged: []int{0, 1, 2}},
		{name: "changed, and typed again", stored: "x:a A b B", sent: "a2 A b B a", fresh: "a", purged: []int{0}},
		{name: "changed, before the next reply", stored: "z Z x:a A b B", sent: "z Z a2 B c", fresh: "c", purged: []int{2}, differs: true},
		{name: "changed reply before a deleted turn", stored: "a x:A b B c C", sent: "a A2 c C d", fresh: "d", purged: []int{1}, differs: true},
		{name: "changed reply before a purged question", stored: "a x:A x:b B", sent: "A2 B c", fresh: "c", purged: []int{0}},
		{name: "purged among new input", stored: "a A x:b B c C", sent: "a note b d", fresh: "b d", purged: []int{1, 2}, differs: true},
		{name: "and after an edit", stored: "a A b B x:c C", sent: "a A b2 c d", fresh: "b2 c d", cut: 3, purged: []int{3}},
		{name: "typed again before a prefill", stored: "x:a A b B", sent: "b B a P", fresh: "a P"},
		{name: "purged elsewhere", stored: "x:A a b B", sent: "a A b B c", fresh: "c", purged: []int{1}},
		{name: "purged on another branch", stored: "x:b z Z a A", sent: "a A b B c", fresh: "b B c", purged: []int{2}},
		{name: "purged among equal replies", stored: "a OK x x c OK", sent: "a OK b OK c OK d", fresh: "d", purged: []int{2, 3}},
		{name: "purged after an equal reply", stored: "a OK x x", sent: "b OK c", fresh: "c", purged: []int{0, 1}},
		{name: "purged and compacted", stored: "a A b B x C", sent: "sum c C d", fresh: "d", purged: []int{1}, differs: true},
		{name: "summary is no copy", stored: "x:a A b B c C", sent: "sum c C d", fresh: "d", differs: true},
		{name: "summary is no copy of an earlier attempt", stored: "x:a1 -Old x:a2 A b B", sent: "sum a A b B c", fresh: "c", purged: []int{1}, differs: true},
		{name: "summary is no copy of a reply", stored: "a x:A b B", sent: "sum b B c", fresh: "c", differs: true},
		{name: "summary is no copy of an exchange", stored: "x:a x:A b B", sent: "sum b B c", fresh: "c", differs: true},
		{name: "purged question had retrieved text", stored: "z Z x:a1 A", sent: "a A c", fresh: "c", purged: []int{0}},
		{name: "summary before a purged question", stored: "a x:A x:b B", sent: "sum b B c", fresh: "c", purged: []int{1}, differs: true},
		{name: "sub-agent after a purge", stored: "a A x:b x:B", sent: "task T c", fresh: "task T c", differs: true, Options: Options{Record: true}},
		{name: "not the thread that is sought", stored: "title x", sent: "a A b", fresh: "a A b", differs: true, Options: Options{Record: true, Seeks: true}},
		{name: "purged reasoning", stored: "a x A", sent: "a think A b", fresh: "b", purged: []int{1}},
		{name: "purged question again", stored: "a A x:b x", sent: "a A b", fresh: "b", revives: true},
		{name: "purged question before a new one", stored: "a A x:b", sent: "a A b c", fresh: "b c", purged: []int{2}},
		{name: "forgotten question again", stored: "a A x B", sent: "a A b", fresh: "b", suspect: true},
		{name: "purged first question again", stored: "x:a A", sent: "a", fresh: "a", revives: true, differs: true, Options: Options{Record: true}},
		{name: "questions and a summary", stored: "env a A b B", sent: "env a b sum", fresh: "sum", differs: true},
		{name: "with a purged one", stored: "a A x B c C x D", sent: "a b c d sum", fresh: "sum", purged: []int{1, 3}, differs: true},
		{name: "with only a purged one", stored: "x:a A", sent: "a sum b", fresh: "a sum b", purged: []int{0}},
		{name: "with a live and a purged one", stored: "a A x:b1 B side S", sent: "a b sum c", fresh: "sum c", purged: []int{1}, differs: true},
		{name: "one question and a summary", stored: "a tool", sent: "a sum", fresh: "sum", differs: true, Options: Options{Record: true, Tools: true}},
		{name: "sub-agent", stored: "env a tool", sent: "env task", fresh: "env task", differs: true, Options: Options{Record: true, Tools: true}},
		{name: "title of a purged question", stored: "a A x:b B", sent: "b title", fresh: "b title", purged: []int{0}, differs: true, Options: Options{Record: true}},
		{name: "forgotten reply after a summary", stored: "a x side S", sent: "sum A b", fresh: "sum A b", purged: []int{1}, differs: true},
		{name: "and again", stored: "a x side S sum b B", sent: "sum A b B c", fresh: "c", purged: []int{1}},
		{name: "forgotten in the parent", sent: "sum A b", fresh: "sum A b", purged: []int{1}, Options: Options{Record: true, Linked: true, Forgotten: 1}},
		{name: "perhaps a sub-agent", stored: "a x b B", sent: "task T c", fresh: "task T c", differs: true, Options: Options{Record: true}},
		{name: "more than was purged", stored: "a x b B", sent: "y Y z Z c", fresh: "y Y z Z c", differs: true},
		{name: "forgotten question moved", stored: "x A b B c C", sent: "b B a c C d", fresh: "d", purged: []int{2}},
		{name: "note beside its copy", stored: "x A b B c C", sent: "a A b B note c C d", fresh: "d", purged: []int{0}, differs: true},
		{name: "note after a remembered purge", stored: "x:a A b B c C", sent: "b B note c C d", fresh: "d", differs: true},
		{name: "removed by the parent", stored: "old x:a A", sent: "new A b", fresh: "b", differs: true, Options: Options{Record: true, Linked: true, Shortened: true}},
		{name: "question after a purged reply", stored: "z Z a1 Wait tool x:A b1 B", sent: "z Z a A b B c", fresh: "c", purged: []int{3}, differs: true},
		{name: "only exchange regenerated", stored: "env a tool A", sent: "env a", cut: 3, Options: Options{Record: true}},
		{name: "first of several asked again", stored: "a A b B", sent: "a", fresh: "a", differs: true, Options: Options{Record: true}},
		{name: "purged question edited", stored: "a A x:b tool B c C", sent: "a A d", fresh: "d", cut: 3},
		{name: "purged reply left out", stored: "a A x:More B", sent: "a A c", fresh: "c"},
		{name: "purged question alone", stored: "a A x:b tool B", sent: "b", fresh: "b"},
		{name: "and its reply purged", stored: "x:a x:A", sent: "a", fresh: "a", revives: true},
		{name: "older purged question asked again", stored: "x:a A b B", sent: "a", fresh: "a"},
		{name: "purged exchange again after hidden steps", stored: "a A b tool B x:c x:C", sent: "b B c", fresh: "c", revives: true},
		{name: "and after joined texts", stored: "a tool A x:b x:B", sent: "a WaitA b", fresh: "b", revives: true},
		{name: "and before a closing block", stored: "a +U s A x:b +U s B", sent: "a A b U s", fresh: "b U s", revives: true, differs: true},
		{name: "said again after its copy", stored: "a A x:yes B", sent: "a A yes B yes", fresh: "yes", purged: []int{2}},
		{name: "and stored with retrieved text", stored: "a A x:yes B yes1 C", sent: "a A yes B yes C d", fresh: "d", purged: []int{2}, differs: true},
		{name: "purged exchange that the client has removed", stored: "a A x:b x:B c1 C", sent: "a A c C d", fresh: "d", differs: true},
		{name: "joined with a purged step", stored: "z Z a x:tool tool A b B", sent: "z Z a WaitWaitA b B c", fresh: "c", purged: []int{3}},
		{name: "and with a text between steps", stored: "z Z a Wait tool x:More tool A b B", sent: "z Z a WaitMoreA b B c", fresh: "c", purged: []int{3}},
		{name: "and changed questions", stored: "z Z a1 Wait x:More A b1 tool B", sent: "z Z a WaitMoreA b WaitB c", fresh: "c", purged: []int{3}, differs: true},
		{name: "and a deleted turn after the first", stored: "a1 x:tool A b1 B c1 C", sent: "a WaitA c C d", fresh: "d", purged: []int{1}, differs: true},
		{name: "and a deleted turn before the last", stored: "a tool A b B x:c x:tool x:C", sent: "a WaitA c2 WaitC d", fresh: "d", purged: []int{2, 3}, differs: true},
		{name: "joined without the purged text", stored: "z Z a Wait tool x:More tool A b B", sent: "z Z a A b B c", fresh: "c"},
		{name: "joined after a purged question", stored: "z Z x:a tool A b B", sent: "z Z a WaitA b B c", fresh: "c", purged: []int{2}},
		{name: "joined around purged reasoning", stored: "z Z a tool x:think A b B", sent: "z Z a WaitA b B c", fresh: "c"},
		{name: "reply to a summary is no copy", stored: "x:a x:A b B c1 C", sent: "sum OK c C d", fresh: "d", differs: true},
		{name: "another after a purged one", stored: "a A x:b x", sent: "a A c", fresh: "c"},
	} {
		sent := parse(c.sent)
		got := Match(testPrints.OfAll(sent), newLog(c.stored), c.Options)
		assert.Equal(t, fmt.Sprintf("%s %d %v %t %t %t", parse(c.fresh), c.cut, c.purged, c.differs, c.revives, c.suspect),
			fmt.Sprintf("%s %d %v %t %t %t", sent[got.First:], got.Cut, got.Purged, got.History == Differs, got.Input == Revived, got.Input == Suspect), c.name)
	}
}

func TestRelations(t *testing.T) {
	for sent, want := range map[string]Relation{
		"d": Appends, "G d": Visits, "c C d": Continues, "b B d": Replaces, "a A d": Proposes, "y Y d": Unrelated,
	} {
		assert.Equal(t, want, Match(testPrints.OfAll(parse(sent)), newLog("G a A b B c C"), Options{}).Relation, sent)
	}
	assert.Equal(t, Restarts, Match(testPrints.OfAll(parse("b")), newLog("a A"), Options{FullHistory: true}).Relation)
}

func TestRegenerationOfAPurgedReplyIsNoSideRequest(t *testing.T) {
	got := Match(testPrints.OfAll(parse("a A b")), newLog("a A b tool x:B c C"), Options{Record: true})
	assert.Equal(t, Replaces, got.Relation)
}

// In Responses, the text before a call is an item of its own.
func TestTextBeforeAnotherCallIsNoRetelling(t *testing.T) {
	sent := parse("z Z a Other")
	sent = append(sent, []byte(`{"type":"function_call","call_id":"d","name":"f","arguments":"{}"}`))
	sent = append(sent, []byte(`{"type":"function_call_output","call_id":"d","output":"18"}`))
	got := Match(testPrints.OfAll(sent), newLog("z Z a More tool A"), Options{})
	assert.Equal(t, 3, got.First)
	assert.EqualValues(t, 4, got.Cut)
}

func TestShortenedReplyIsNotJoinedWithAPurgedAttempt(t *testing.T) {
	log := newLog("a x:Old tool Long b B")
	log[4].resent = testPrints.Of(parse("Lo")[0])
	assert.Empty(t, Match(testPrints.OfAll(parse("a tool Lo b B c")), log, Options{}).Purged)
}

// TestVersionsIdentifyCopies resends a history, and then a request that has lost its positions.
func TestVersionsIdentifyCopies(t *testing.T) {
	for _, c := range []struct {
		name, stored, resent, later, sent string
		purged                            []int
	}{
		{"joined reply", "a More A", "a MoreA b", "a x:More A b B c C", "b B MoreA c C d", []int{2}},
		{"kept by a compaction", "x:a1 A b1 B", "a A b B c1", "x:a1 A b1 B c1 C", "a b c sum d1", []int{0}},
		{"purged just before it", "a1 A b1 B", "a A b B c1", "x:a1 A b1 B c1 C", "a b c sum d1", []int{0}},
		{"never resent before it", "a1 A b1 B", "a A b B c1", "a1 A b1 B x:c1 C", "a b c sum d1", []int{2}},
		{"and sent again", "a1 A b1 B", "a A b B c1", "a1 A b1 B x C sum d1 D", "a b c sum d D e1", []int{2}},
		{"hidden tool steps", "a1 tool A", "a A b1", "x:a1 tool A b1 B", "a b sum", []int{0}},
		{"moved after a restart", "a A x B", "a A b B c", "a A x B c C d D", "c C b d D e", []int{2}},
		{"moved to a deleted one", "x:a A s S b c C", "s S a c C d", "x:a A s S b c C d D", "s S a c C d D e", []int{2}},
		{"first question regenerated", "a1 Old a2 A", "a A b", "x:a1 Old x:a2 x:A c C d D", "a A d D e", []int{0, 1}},
		{"a guess pairs nothing", "a1 A b1 B", "a B c", "a1 x:A b1 B", "a A2 b B d", []int{1}},
		{"summary is no version", "a A b B", "sum b B c", "x:a A b B c C", "sum c C d", nil},
		{"changed after it was resent", "old a A", "old a A b", "old x:a A b B c C", "new a2 b B c C d", []int{1}},
		{"and purged before that", "old x:a A", "new a A b", "old x:a A b B c C", "newer a2 b B c C d", []int{1}},
		{"resent only in its own turn", "old a1 tool", "old a1 tool", "old x:a1 tool A b B c C", "new a b B c C d", []int{1}},
		{"changed again", "z Z x:a1 A", "z Z a2 A b", "z Z x:a1 A b B", "a3 A b B c", []int{0}},
		{"and its reply left out", "z Z x:a1 A", "z Z a2 A b", "z Z x:a1 A b B", "z Z a3 b B c", []int{2}},
		{"and the next turn deleted", "z Z x:a1 x:A", "z Z a2 A b", "z Z x:a1 x:A b B c C", "z Z a3 A c C d", []int{2, 3}},
	} {
		log := newLog(c.later)
		for _, version := range Match(testPrints.OfAll(parse(c.resent)), newLog(c.stored), Options{}).Versions {
			log[version.Place-1].resent = version.Print
		}
		for _, options := range []Options{{}, {Record: true, Tools: true}} {
			assert.Equal(t, c.purged, Match(testPrints.OfAll(parse(c.sent)), log, options).Purged, "%s, %+v", c.name, options)
		}
	}
}

// TestNoCopyOfAPurgedMessageSurvives purges every subset of a history, and resends every end of it.
func TestNoCopyOfAPurgedMessageSurvives(t *testing.T) {
	for _, history := range []string{"a A b B c C d D", "a OK b OK c OK d OK"} {
		words := strings.Fields(history)
		for mask := range 1 << len(words) {
			stored := slices.Clone(words)
			for k := range words {
				if mask>>k&1 == 1 {
					stored[k] = "x"
				}
			}
			for from := 0; from < len(words); from += 2 {
				sent := parse(strings.Join(words[from:], " ") + " new")
				got := Match(testPrints.OfAll(sent), newLog(strings.Join(stored, " ")), Options{Record: true})
				for k := from; k < len(words); k++ {
					// The text of a purged "OK" is still in the history.
					if stored[k] == "x" && words[k] != "OK" {
						assert.Contains(t, got.Purged, k-from, "%v, from %d: %+v", stored, from, got)
					}
				}
				assert.Equal(t, len(sent)-1, got.First, "%v, from %d", stored, from)
			}
		}
	}
}

// TestPositionFindsAChangedCopy purges each message, and resends it in an unknown form with every
// subset of its neighbors. It keeps its position while the history goes on from the message before it.
func TestPositionFindsAChangedCopy(t *testing.T) {
	words := strings.Fields("a A b B c C d D")
	for purged := 2; purged < len(words)-1; purged++ {
		stored := slices.Clone(words)
		stored[purged] = "x:" + words[purged]
		for dropped := range 1 << (len(words) - purged - 2) {
			sent := append(slices.Clone(words[:purged]), words[purged]+"2")
			for k, word := range words[purged+1:] {
				if dropped>>k&1 == 0 {
					sent = append(sent, word)
				}
			}
			for _, options := range []Options{{}, {Record: true, Tools: true}} {
				got := Match(testPrints.OfAll(parse(strings.Join(sent, " ")+" new")), newLog(strings.Join(stored, " ")), options)
				assert.Equal(t, []int{purged}, got.Purged, "%v after %v", sent, stored)
			}
		}
	}
}

// countingLog counts the messages that are read.
type countingLog struct {
	testLog
	reads int
}

func (l *countingLog) Shown(place uint64) Print {
	l.reads++
	return l.testLog.Shown(place)
}

func TestMatchReadsNoMoreThanTheRequestNeeds(t *testing.T) {
	var words string
	for i := range 1000 {
		words += fmt.Sprintf("q%d A%d ", i, i)
	}
	for sent, most := range map[string]int{"next": certain, "q999 A999 next": certain, words + "next": 2000} {
		log := &countingLog{testLog: newLog(words)}
		got := Match(testPrints.OfAll(parse(sent)), log, Options{})
		require.Equal(t, len(parse(sent))-1, got.First)
		require.LessOrEqual(t, log.reads, most)
	}
}

func TestFingerprintIgnoresSpelling(t *testing.T) {
	seen := map[uint64]bool{0: true}
	for _, same := range [][]string{
		{`{"role":"user","content":"é"}`, `{"seq":1,"content":[{"type":"text","text":"\u00e9\n","cache_control":{}}],"role":"user"}`,
			`{"id":"msg_1","type":"message","role":"user","content":[{"type":"input_text","text":"é"}]}`},
		{`{"role":"assistant","content":"é","refusal":null}`, `{"role":"assistant","content":"<think>hm</think> é"}`,
			`{"role":"assistant","content":[{"type":"thinking","thinking":"hm","signature":"s"},{"type":"text","text":"é"}]}`},
		{`{"role":"assistant","content":null,"tool_calls":[{"id":"c","type":"function","function":{"name":"f","arguments":"{}"}}]}`,
			`{"type":"function_call","call_id":"c","name":"f","arguments":"{ }"}`},
		{`{"role":"tool","tool_call_id":"c","content":"17"}`, `{"type":"function_call_output","id":"fco_1","call_id":"c","output":"17"}`,
			`{"role":"user","content":[{"type":"tool_result","tool_use_id":"c","content":[{"type":"text","text":"17"}]}]}`},
		{`{"role":"tool","tool_call_id":"c","content":"18"}`},
		{`{"role":"user","content":[{"type":"image_url","image_url":{"url":"https://example.com/1"}}]}`},
		{`{"role":"user","content":[{"type":"image_url","image_url":{"url":"https://example.com/2"}}]}`},
	} {
		var f fingerprinter
		want := f.of([]byte(same[0])).hash
		require.False(t, seen[want], same[0])
		seen[want] = true
		for _, other := range same[1:] {
			got := f.of([]byte(other)).hash
			require.Equal(t, want, got, other)
		}
	}
}

func TestSameMessagesHaveOneFingerprint(t *testing.T) {
	var f fingerprinter
	for _, sample := range convtest.Samples() {
		respelled := []byte(message.Canonical(sample.Message))
		require.True(t, message.Same(sample.Stored(), respelled), sample.Name)
		stored := f.of(sample.Stored())
		sent := f.of(respelled)
		require.Equal(t, stored, sent, sample.Name)
	}
}

// A purge finds the copies in linked contexts by their fingerprints.
func TestCopyOfAReplyHasItsFingerprint(t *testing.T) {
	stored := []byte(`{"role":"assistant","content":"A","metadata":{"fastpaca_turn":{"seq":2,"sent":[[1,1]]}}}`)
	require.True(t, testPrints.Of(stored).recorded)
	require.Equal(t, Fingerprint(parse("A")[0]), Fingerprint(stored))
	print, _ := FingerprintQuestion(stored)
	require.Equal(t, Fingerprint(stored), print)
}

func TestMemoryKeepsWhatIsInUse(t *testing.T) {
	var m Memory[Print]
	want := testPrints.Of(parse("a")[0])
	m.Put(0, want)
	for key := uint64(1); key < 3*maxRemembered; key++ {
		m.Put(key, want)
		if key%(maxRemembered-1) == 0 {
			require.Equal(t, want, m.Get(0))
		}
	}
	require.Zero(t, m.Get(1))
	require.LessOrEqual(t, len(m.newer)+len(m.older), 2*maxRemembered)
}

func TestLocks(t *testing.T) {
	var l Locks
	now := time.Now()
	lock := func(key string, begin bool) string { return fmt.Sprint(l.Lock("c", key, begin, now)) }
	require.Equal(t, "false true", lock("a", true))
	l.Unlock("c", "b")
	require.Equal(t, "true false", lock("b", true))
	now = now.Add(Lease)
	require.Equal(t, "false true", lock("b", true), "the lease has expired")
	l.Unlock("c", "b")
	require.Equal(t, "false false", lock("a", false), "it has the lock again, but not since it began")
	l.NoteFailure("c", 7, true, now)
	require.Equal(t, "true true", fmt.Sprint(l.TakeFailure("c", 7, now)))
	require.Equal(t, "false false", fmt.Sprint(l.TakeFailure("c", 7, now)))
}

func FuzzRequest(f *testing.F) {
	f.Add((&Request{Format: "openai", Instructions: parse("sys"), Input: [][]byte{[]byte("{\n}")}}).Encode())
	f.Fuzz(func(t *testing.T, body []byte) {
		r, err := DecodeRequest(body)
		if err != nil {
			return
		}
		again, err := DecodeRequest(r.Encode())
		require.NoError(t, err)
		require.Equal(t, r.Input, again.Input)
		got := Match(testPrints.OfAll(r.Input), newLog("a A x b tool -B B"), Options{})
		require.LessOrEqual(t, got.First, len(r.Input))
	})
}
