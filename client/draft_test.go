package client

import (
	"encoding/json"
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
)

// draftStore keeps one draft. It needs no socket, so its tests run in fake time.
type draftStore struct {
	mu       sync.Mutex
	script   []answer // the next responses, in place of its own
	followed string   // the end of each response
	text     string
	bodies   []string
	key      string // of the last request
}

func (s *draftStore) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	body, _ := io.ReadAll(r.Body)
	s.bodies = append(s.bodies, string(body))
	s.key = r.Header.Get("Idempotency-Key")
	var piece struct{ Text string }
	if err := json.Unmarshal(body, &piece); err != nil {
		return nil, err
	}
	s.text += piece.Text
	respond := says(200, fmt.Sprintf(`{"offset":%d%s}`, len(s.text), s.followed))
	if len(s.script) > 0 {
		respond, s.script = s.script[0], s.script[1:]
	}
	w := httptest.NewRecorder()
	respond(w, r)
	return w.Result(), r.Context().Err()
}

func (s *draftStore) begin(t *testing.T) *Draft {
	c := &Client{Addr: "127.0.0.1:1", HTTPClient: &http.Client{Transport: s}}
	return c.Conversation("a").Draft(t.Context(), "k")
}

func (s *draftStore) shown() string {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text
}

// TestDraftPace counts the requests for a reply of ten seconds.
func TestDraftPace(t *testing.T) {
	for followed, want := range map[string]int{`,"followed":false`: 21, `,"followed":true`: 201} {
		synctest.Test(t, func(t *testing.T) {
			s := &draftStore{followed: followed}
			d := s.begin(t)
			for range 500 {
				fmt.Fprint(d, " word")
				require.NotEmpty(t, s.shown(), "the first piece goes at once")
				time.Sleep(20 * time.Millisecond)
			}
			fmt.Fprint(d, ".")
			require.NoError(t, d.Close())
			require.Equal(t, d.Text(), s.shown())
			require.InDelta(t, want, len(s.bodies), 1, followed)
		})
	}
}

func TestLongDraftGoesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &draftStore{followed: `,"followed":false`}
		fmt.Fprint(s.begin(t), strings.Repeat("a", draftPiece+1))
		require.Equal(t, draftPiece+1, len(s.shown()))
	})
}

func TestSilentDraftHearsOfAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &draftStore{script: []answer{says(200, `{"offset":1}`), says(410, `{"error":"draft_ended","message":"stop"}`)}}
		d, began := s.begin(t), time.Now()
		fmt.Fprint(d, "a")
		<-d.Stopped()
		require.Less(t, time.Since(began), time.Second)
	})
}

func TestDraftClosesWithoutAStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &draftStore{script: []answer{hangs("")}}
		d, began := s.begin(t), time.Now()
		fmt.Fprint(d, "a")
		require.NoError(t, d.Close())
		require.Equal(t, draftFlush, time.Since(began))
	})
}

// TestDraftOffsets: the writer follows what the store has, which begins anew with a new leader.
func TestDraftOffsets(t *testing.T) {
	conflict := func(offset int) answer {
		return says(409, fmt.Sprintf(`{"error":"conflict","message":"go on there","offset":%d}`, offset))
	}
	synctest.Test(t, func(t *testing.T) {
		s := &draftStore{script: []answer{says(200, `{"offset":2}`), conflict(0), conflict(3), says(200, `{"offset":5}`), says(201, appended)}}
		d := s.begin(t)
		fmt.Fprint(d, "He")
		synctest.Wait()
		fmt.Fprint(d, "llo")
		_, err := d.Save(t.Context(), nil)
		require.NoError(t, err)
		require.Equal(t, []string{`{"offset":0,"text":"He"}`, `{"offset":2,"text":"llo"}`, `{"offset":0,"text":"Hello"}`,
			`{"offset":3,"text":"lo"}`, `{"message":{"role":"assistant","content":"Hello"}}`}, s.bodies)
		require.Equal(t, "k", s.key)
	})
}
