package gateway

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/feature/core/coretest"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message/lineartest"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/store/turn"
)

// expand returns the JSON values of a template at size n.
func expand(template string, n int) [][]byte {
	return jsonscan.List([]byte("[" + lineartest.Expand(template, n) + "]"))
}

// liveLog is a history without edits.
type liveLog struct {
	messages [][]byte
	prints   turn.Prints
}

func (l *liveLog) Last() uint64                     { return uint64(len(l.messages)) }
func (l *liveLog) Down(place uint64) uint64         { return place }
func (l *liveLog) Shown(place uint64) turn.Print    { return l.prints.Of(l.messages[place-1]) }
func (l *liveLog) Declined(uint64) turn.Print       { return turn.Print{} }
func (l *liveLog) Former(uint64) (turn.Print, bool) { return turn.Print{}, false }
func (l *liveLog) Resent(uint64) turn.Print         { return turn.Print{} }
func (l *liveLog) FirstText(uint64) []byte          { return nil }
func (l *liveLog) IsEdit(uint64) bool               { return false }
func (l *liveLog) IsFromTurn(uint64) bool           { return true }
func (l *liveLog) CountPurged(_, _ uint64) int      { return 0 }

func TestWorkIsLinear(t *testing.T) {
	if testing.Short() {
		t.Skip("it builds a binary that counts the statements of large inputs")
	}
	suite.Sequential(t)
	cases := map[string]func(n int){}
	for name, deltas := range map[string]string{
		"calls in turn":    `«{"tool_calls":[{"index":#,"id":"c#"}]},{"tool_calls":[{"index":#,"function":{"arguments":"{}"}}]}»`,
		"calls in reverse": `{"tool_calls":[«{"index":#,"id":"c#"}»]},«{"tool_calls":[{"index":^,"function":{"arguments":"{}"}}]}»`,
		"one index":        `«{"tool_calls":[{"index":0,"id":"c#"}]}»`,
		"no index":         `«{"tool_calls":[{"id":"c#"}]}»`,
		"many fields":      `{"tool_calls":[{«"f#":1»,"index":0,"id":"c"}]},«{"f#":1,"tool_calls":[{"index":0,"id":"c"}]}»`,
	} {
		cases[name] = func(n int) {
			var texts []string
			for _, delta := range expand(deltas, n) {
				texts = append(texts, string(delta))
			}
			_, err := feed(&chatReply{}, chatStream(texts...))
			require.NoError(t, err)
		}
	}
	cases["a resent step"] = func(n int) {
		const step = `{"role":"user","content":"Go."},{"role":"assistant","tool_calls":[«{"id":"c#"}»]},«{"role":"tool","tool_call_id":"c^"}»`
		log := &liveLog{messages: expand(step, n)}
		match := turn.Match(log.prints.OfAll(expand(step+`,{"role":"user","content":"More."}`, n)), log, turn.Options{})
		require.Equal(t, n+2, match.First)
	}
	cases["a history in which every question has changed"] = func(n int) {
		log := &liveLog{messages: expand(`«{"role":"user","content":"# at noon"},{"role":"assistant","content":"A#"}»`, n)}
		sent := expand(`«{"role":"user","content":"#"},{"role":"assistant","content":"A#"}»,{"role":"user","content":"More."}`, n)
		require.Equal(t, 2*n, turn.Match(log.prints.OfAll(sent), log, turn.Options{}).First)
	}
	lineartest.Check(t, cases, ".", "../../store/turn")
}

// largeItems is a store in which every item has 1 MiB, and every page one item.
func largeItems(calls *int) core.Store {
	item := `{"seq":1000000,"role":"user","content":"` + strings.Repeat("x", 1<<20) + `","token_count":1,"metadata":{},"inserted_at":"2026-01-24T12:00:15.120Z"}`
	return coretest.Script(func(r *http.Request) (int, string) {
		*calls++
		if strings.HasSuffix(r.URL.Path, "/messages") {
			return http.StatusOK, fmt.Sprintf(`{"messages":[%s],"next_seq":%d}`, item, *calls+1)
		}
		return http.StatusOK, `{"message":` + item + `}`
	}).Store()
}

func TestReferencesLoadBoundedBytes(t *testing.T) {
	if testing.Short() {
		t.Skip("its subject is a limit of many MiB")
	}
	suite.Sequential(t)
	calls := 0
	s := &storedResponse{store: largeItems(&calls), context: "c", seq: 1}
	references := slices.Repeat([][]byte{[]byte(`{"type":"item_reference","id":"msg_1"}`)}, 40)
	_, err := s.resolveAfter(t.Context(), references)
	require.True(t, err == errLargeItems, err)
	require.Equal(t, maxLoadedBytes>>20, calls)
}

// A client can write any record into the metadata of a message.
func TestForgedRecordLoadsBoundedItems(t *testing.T) {
	if testing.Short() {
		t.Skip("its subject is a limit of many MiB")
	}
	suite.Sequential(t)
	calls := 0
	s := &storedResponse{store: largeItems(&calls), context: "c", seq: 40}
	_, err := s.lastItems(t.Context(), maxResponseItems+1)
	require.ErrorIs(t, err, codeNoResponse)
	require.Zero(t, calls)
	_, err = s.lastItems(t.Context(), maxResponseItems)
	require.True(t, err == errLargeItems, err)
	require.Equal(t, maxLoadedBytes>>20, calls)
}
