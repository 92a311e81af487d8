package httpd

import (
	"bytes"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A request waits for another that edits the context. Meanwhile that is purged, and made anew: the
// request finds the messages that are there now.
func TestIDsOfTheNextContext(t *testing.T) {
	c := newChat(t)
	for _, status := range []int{201, 200} { // the second time, the index has the first
		c.do("PUT", c.base+"/messages/old", `{"message":`+msg("old", "user", "old")+`}`).want(t, status)
	}

	other := c.s.store.NewOp()
	other.ID = []byte("chat")
	finder, err := other.OpenFinder()
	require.NoError(t, err)
	saved := make(chan *answer)
	go func() { saved <- c.do("PUT", c.base+"/messages/b", `{"message":`+msg("b", "user", "new")+`}`) }()
	stacks := make([]byte, 1<<20)
	require.Eventually(t, func() bool { // it waits
		return bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("ids.(*Set).Acquire"))
	}, 5*time.Second, time.Millisecond)
	c.do("POST", c.base+"/purge", "").want(t, 202)
	c.do("PUT", c.base, `{}`).want(t, 201)
	c.do("POST", c.base+"/messages", `{"message":`+msg("b", "user", "first")+`}`).want(t, 201)
	finder.Close()
	(<-saved).want(t, 200)
	require.Equal(t, []string{"new"}, c.live())
}

// An edit has looked at a context that is purged and made anew before the edit is written. It
// begins again with the new one.
func TestEditOfTheNextContext(t *testing.T) {
	c := newChat(t)
	c.do("PUT", c.base+"/messages/a", `{"message":`+msg("a", "user", "old")+`}`).want(t, 201)
	busy := c.meanwhile(1, func() {
		c.do("POST", c.base+"/purge", "").want(t, 202)
		c.do("PUT", c.base, `{}`).want(t, 201)
		c.do("POST", c.base+"/messages", `{"message":`+msg("b", "user", "other")+`}`).want(t, 201)
	})
	busy.do("PUT", c.base+"/messages/a", `{"message":`+msg("a", "user", "new")+`}`).want(t, 201)
	require.Equal(t, []string{"other", "new"}, c.live())
}
