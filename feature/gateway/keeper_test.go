package gateway

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core/coretest"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

// draftLeader keeps one draft, and counts the calls of a keeper.
type draftLeader struct {
	mu               sync.Mutex
	fields           string // of its responses to writes
	rejects          string // the code with which it rejects them instead
	text             string
	writes, renewals int
}

func (l *draftLeader) serve(r *http.Request) (int, string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.Method == http.MethodGet {
		l.renewals++
		return http.StatusOK, string(turnIn("1.1").Window.AppendTo(nil))
	}
	l.writes++
	body, _ := io.ReadAll(r.Body)
	piece := jsonscan.ParseFields(body)
	switch {
	case l.rejects != "":
		return http.StatusConflict, `{"error":"` + l.rejects + `"}`
	case piece.Number("offset") != uint64(len(l.text)):
		return http.StatusConflict, fmt.Sprintf(`{"error":"conflict","offset":%d}`, len(l.text))
	}
	l.text += piece.Text("text")
	return http.StatusOK, fmt.Sprintf(`{"offset":%d%s}`, len(l.text), l.fields)
}

// after runs f when d has passed and the keeper is idle.
func (l *draftLeader) after(d time.Duration, f func()) {
	time.Sleep(d)
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *draftLeader) start(t *testing.T) *keeper {
	pending := turnIn("1.1")
	pending.store = coretest.Script(l.serve).Store()
	k := startKeeper(pending)
	t.Cleanup(k.stop)
	return k
}

func turnIn(incarnation string) *pendingTurn {
	t := &pendingTurn{id: "c", key: "k"}
	t.Incarnation = incarnation
	return t
}

const unfollowed = `,"followed":false,"renewed":true`

// TestRequestsOfAReply counts the calls to the leader during a reply of ten seconds.
func TestRequestsOfAReply(t *testing.T) {
	for name, c := range map[string]struct {
		leader           *draftLeader
		writes, renewals int
	}{
		"no follower":  {&draftLeader{fields: unfollowed}, 21, 0},
		"followed":     {&draftLeader{fields: `,"followed":true,"renewed":true`}, 168, 0},
		"older leader": {&draftLeader{}, 168, 9},
		"no room":      {&draftLeader{rejects: "too_many_drafts"}, 20, 9},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := c.leader
			k := l.start(t)
			text := []byte("A")
			k.show(text)
			l.after(0, func() { require.Equal(t, 1, l.writes, "the first piece goes at once") })
			for range 499 {
				time.Sleep(20 * time.Millisecond)
				text = append(text, " word"...)
				k.show(text)
			}
			k.completeDraft(text)
			require.Equal(t, []int{c.writes, c.renewals}, []int{l.writes, l.renewals}, name)
			require.Equal(t, l.rejects == "", l.text == string(text), name)
		})
	}
}

func TestFollowedTextGoesWithATokenOrSoonAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &draftLeader{fields: `,"followed":true,"renewed":true`}
		k := l.start(t)
		k.show([]byte("A"))
		l.after(draftFollowed/2, func() { k.show([]byte("AB")) })
		l.after(draftFollowed, func() {
			require.Equal(t, "A", l.text, "no timer ends the pause")
			k.show([]byte("ABC"))
		})
		l.after(0, func() {
			require.Equal(t, "ABC", l.text)
			k.show([]byte("ABCD"))
		})
		l.after(2*draftFollowed, func() { require.Equal(t, "ABCD", l.text, "the model has fallen silent") })
	})
}

func TestDraftsShareTheirBeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const drafts = 9
		l := &draftLeader{fields: unfollowed}
		beat := time.Now().Add(draftBeat) // the fake clock starts on the grid
		for range drafts {
			time.Sleep(beatGrid / (drafts + 1))
			l.start(t).show(nil)
		}
		l.after(time.Until(beat)-1, func() { require.Equal(t, drafts, l.writes) })
		l.after(1, func() { require.Equal(t, 2*drafts, l.writes) })
	})
}

func TestSilentReplyHearsOfANewLeaderAndOfAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &draftLeader{fields: unfollowed}
		k := l.start(t)
		l.after(3*time.Second, func() { require.Equal(t, []int{0, 3}, []int{l.writes, l.renewals}) })
		k.show([]byte("Half"))
		l.after(0, func() { l.text = "" })
		l.after(draftBeat, func() {
			require.Equal(t, "Half", l.text)
			l.rejects = "draft_ended"
		})
		l.after(draftBeat, func() { require.Equal(t, errStopped, context.Cause(k.ended)) })
	})
}

// flushLog notes what each Flush sends.
type flushLog struct {
	*httptest.ResponseRecorder
	writes []string
}

func (w *flushLog) Flush() {
	if w.Body.Len() > 0 {
		w.writes = append(w.writes, w.Body.String())
		w.Body.Reset()
	}
}

// newExchange returns that of a turn whose keeper does not run.
func newExchange(p protocol, w http.ResponseWriter) *exchange {
	t := turnIn("1.1")
	t.keeper = &keeper{turn: t, wake: make(chan struct{}, 1)}
	return &exchange{w: w, request: &request{caller: &feature.Caller{}}, ctx: context.Background(), proto: p, turn: t}
}

func TestChunksThatArriveTogetherShareAWrite(t *testing.T) {
	for _, end := range []string{"\n\n", "\r\n\r\n"} {
		chunk := `data: {"choices":[{"delta":{"content":"a"}}]}` + end
		last := `data: {"choices":[{"finish_reason":"stop"}]}` + end + "data: [DONE]" + end
		w := &flushLog{ResponseRecorder: httptest.NewRecorder()}
		x := newExchange(&chatReply{}, w)
		_, err := x.copyEvents(io.MultiReader(
			strings.NewReader(chunk), strings.NewReader(chunk+chunk+chunk[:9]), strings.NewReader(chunk[9:]+last)))
		require.NoError(t, err)
		require.Equal(t, []string{chunk, chunk + chunk, chunk}, w.writes)
		require.Equal(t, last, string(x.held))
	}
}
