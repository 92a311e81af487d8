package gateway

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core/coretest"
	"github.com/fastpaca/context-store/internal/upstream"
)

func TestTurnGivesUpWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := coretest.Script(func(*http.Request) (int, string) { return 200, `{"Busy":true}` + "\n" }).Store()
		r := httptest.NewRequestWithContext(t.Context(), "POST", "/v1/chat/completions", strings.NewReader(`{"messages":[]}`))
		r.Header.Set(headerContext, "chat")
		// The URL has no scheme, so a call would fail before it connects.
		g := &gateway{Config: Config{OpenAI: upstream.New(upstream.OpenAI, upstream.Config{BaseURL: &url.URL{}})}}
		w, began := httptest.NewRecorder(), time.Now()
		writeError(w, r, feature.AsError(g.reading("messages", g.chat)(w, r, &feature.Caller{Store: store})))
		require.WithinDuration(t, began.Add(lockWait), time.Now(), lockPollMax)
		require.Equal(t, []any{409, "1"}, []any{w.Code, w.Header().Get("Retry-After")})
		require.Contains(t, w.Body.String(), "turn_in_progress")
	})
}

func TestHeadersDoNotWaitForASlowFirstToken(t *testing.T) {
	const opened = `data: {"type":"response.created"}` + "\n\n"
	for _, before := range []string{"", opened} {
		synctest.Test(t, func(t *testing.T) {
			w := httptest.NewRecorder()
			x := &exchange{w: w, request: &request{caller: &feature.Caller{}}, proto: &responsesReply{}, turn: &pendingTurn{}, ctx: t.Context()}
			stream, provider := io.Pipe()
			go func() {
				_, _ = io.WriteString(provider, before)
				time.Sleep(time.Minute)
				provider.Close()
			}()
			began, flushed := time.Now(), time.Duration(0)
			x.w = flushRecorder{w, func() { flushed = time.Since(began) }}
			_, err := x.copyEvents(stream)
			require.ErrorIs(t, err, codeUpstream)
			require.Equal(t, openingWait, flushed)
			require.Equal(t, before, w.Body.String())
		})
	}
}

// flushRecorder calls flush for each Flush.
type flushRecorder struct {
	http.ResponseWriter
	flush func()
}

func (f flushRecorder) Flush() { f.flush() }
