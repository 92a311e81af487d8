package turn

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/search"
	"github.com/fastpaca/context-store/store/storetest"
	"github.com/fastpaca/context-store/store/turn/record"
)

func TestRetryInAppendReplacesOnlyItsOwnAttempt(t *testing.T) {
	for stored, cut := range map[string]uint64{"a A b c B": 5, "a A b c B C": 5, "a A x c B": 0, "a A b c": 0, "b c B d D": 0, "": 0} {
		assert.Equal(t, cut, MatchRetry(testPrints.OfAll(parse("b c")), newLog(stored)).Cut, stored)
	}
}

func TestOnlyDigitsLeaveAPromptTheSame(t *testing.T) {
	assert.NotEqual(t, HashPrompt([]byte("Sell.")), HashPrompt([]byte("Rent.")))
	assert.Equal(t, HashPrompt([]byte("At 09:00")), HashPrompt([]byte("At 12:34")))
	assert.EqualValues(t, NoPrompt, HashPrompt(nil))
}

func TestMalformedBodiesOfATurn(t *testing.T) {
	for _, body := range []string{"", "{}\n", "{\n\n\n", "{}\n\n{}"} {
		_, err := DecodeRequest([]byte(body))
		assert.ErrorIs(t, err, errMalformed, body)
	}
	for _, body := range []string{"{}", "{\n"} {
		_, err := DecodeWindow([]byte(body))
		assert.ErrorIs(t, err, errMalformed, body)
	}
}

func TestUnknownModeIsNoDefault(t *testing.T) {
	_, err := ParseDefaultMode("all")
	assert.Error(t, err)
	for _, mode := range []Mode{Auto, Append, Record} {
		_, err := ParseDefaultMode(string(mode))
		assert.NoError(t, err)
	}
}

// storedChat returns a function that begins a turn in a context with these messages.
func storedChat(t *testing.T, messages [][]byte) func(Request) (*Window, error) {
	st := store.New(store.Config{Node: storetest.Node(t), Counter: storetest.Counter(t)})
	leader := NewLeader(st, search.New(st, nil), nil)
	newOp := func() *store.Op {
		op := st.NewOp()
		op.ID = []byte("chat")
		t.Cleanup(op.Reset)
		return &op
	}
	_, err := newOp().Append(store.Write{Body: appendBodyOf(messages), Create: true})
	require.NoError(t, err)
	return func(r Request) (*Window, error) {
		r.Format = "openai"
		return leader.Begin(newOp(), "key", r, nil)
	}
}

func TestWhoseHistoryTheModelReads(t *testing.T) {
	begin := storedChat(t, parse("a A b B"))
	cases := []struct {
		name         string
		request      Request
		readsRequest bool
	}{
		{"a changed history", Request{Mode: Auto, Input: parse("summary b B c")}, true},
		{"a request with references", Request{Mode: Auto, Owner: OwnerStore, Input: parse("summary b B c")}, false},
		{"a trimmed history", Request{Mode: Auto, Input: parse("b B c")}, false},
		{"whose window the provider has rejected", Request{Mode: Auto, Owner: OwnerClient, Input: parse("b B c")}, true},
	}
	for _, c := range cases {
		w, err := begin(c.request)
		require.NoError(t, err)
		assert.Equal(t, c.readsRequest, w.Reads.IsRequest(), c.name)
	}
	_, err := begin(Request{Mode: Auto, After: 5, Input: parse("c")})
	assert.Error(t, err, "no message has that seq")
}

// The context may have changed hands since the gateway has checked its owner.
func TestTurnAmendsOnlyTheIncarnationThatWasChecked(t *testing.T) {
	messages := parse("a A b B c C")
	messages[5] = fmt.Appendf(nil, `{"role":"assistant","content":"C","metadata":{%q:{"seq":6,"sent":[]}}}`, record.Key)
	begin := storedChat(t, messages)
	r := Request{Mode: FullHistory, Amends: "1.1", Input: parse("a A c C d")}
	other, err := begin(r)
	require.NoError(t, err)
	r.Amends = other.Incarnation
	own, err := begin(r)
	require.NoError(t, err)
	assert.True(t, other.Reads.IsRequest())
	assert.Equal(t, other.Version+1, own.Version)
}

func TestCallWithoutArgumentsHasOneFingerprint(t *testing.T) {
	call := func(arguments string) Print {
		return Fingerprint(fmt.Appendf(nil, `{"type":"function_call","call_id":"c","name":"f","arguments":%q}`, arguments))
	}
	assert.Equal(t, call(""), call("{ }"))
}

func TestHistoryWithoutATurnHasOnlyItsOwnIndexes(t *testing.T) {
	got := MatchHistory(testPrints.OfAll(parse("a A b")), newLog("a A x:b x"), Options{})
	assert.Equal(t, []int{2}, got.Purged)
	assert.LessOrEqual(t, got.First, 3)
}

// A provider may reject a window with such reasoning, and accept the request that lacks it.
func TestOmittedSignatureIsNoticed(t *testing.T) {
	const signed = `{"role":"assistant","content":[{"type":"thinking","thinking":"hm","signature":"s"},{"type":"thinking","thinking":"so"},{"type":"text","text":"A"}]}`
	log := newLog("a A")
	log[1].shown = testPrints.Of([]byte(signed))
	sent := parse("a A b")
	assert.Equal(t, Omits, Match(testPrints.OfAll(sent), log, Options{}).History)
	sent[1] = []byte(signed)
	assert.Equal(t, Same, Match(testPrints.OfAll(sent), log, Options{}).History)
}

func TestUnreadableMessagesKeepWhatTheyCan(t *testing.T) {
	for sent, want := range map[string]string{
		`{"role":"user","content":["a",null,7,{"type":"text","text":"b"}]}`: `{"role":"user","content":[{"type":"text","text":"a"},{"type":"text","text":"7"},{"type":"text","text":"b"}]}`,
		`{"role":"user","content":"a","token_count":"many"}`:                `{"role":"user","content":"a"}`,
	} {
		assert.JSONEq(t, want, string(Storable([][]byte{[]byte(sent)}, "user")[0]), sent)
	}
}
