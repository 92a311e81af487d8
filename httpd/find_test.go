package httpd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/store/edit"
)

// TestFindInParts has requests that are late from the start read the ids of a long history. Each
// goes on where the one before ended.
func TestFindInParts(t *testing.T) {
	c := newChat(t)
	const batches, size = 11, 900
	for b := range batches {
		var list []string
		for i := range size {
			list = append(list, fmt.Sprintf(`{"id":"m%d","role":"user","content":"x"}`, b*size+i+1))
		}
		c.do("POST", c.base+"/messages", `{"messages":[`+strings.Join(list, ",")+`]}`).want(t, 201)
	}
	for _, through := range []uint64{edit.FollowRun, 2 * edit.FollowRun, batches * size} {
		ctx, w := c.s.acquireContext(), c.s.work.Get().(*work)
		w.id = []byte("chat")
		f, ok := c.s.openFinder(ctx, w)
		require.True(t, ok)
		f.until = time.Time{}
		seq, _, ok := f.find("m3")
		require.Equal(t, through, f.Index.Through())
		if done := through == batches*size; done {
			require.True(t, ok)
			require.EqualValues(t, 3, seq)
		} else {
			require.False(t, ok)
			require.Equal(t, fasthttp.StatusServiceUnavailable, ctx.Response.StatusCode())
		}
		f.close()
		c.s.releaseContext(ctx)
		w.release()
		c.s.work.Put(w)
	}
}
