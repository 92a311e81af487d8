package tests_test

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/httpd/httpdtest"
	"github.com/fastpaca/context-store/internal/testkit/apiclient"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/storetest"
)

// TestPurgeOfAMessage: a question was edited twice, and is purged with all its versions. The log
// keeps the places; nothing has the text, in no format, and every retry gets the receipt again.
func TestPurgeOfAMessage(t *testing.T) {
	c := httpdtest.NewChat(t)
	for _, text := range []string{"secret one", "secret two"} {
		c.Do("PUT", c.Base+"/messages/anna%40example.com", `{"message":`+apiclient.Message("anna@example.com", "user", text)+`}`).Want(t, 200, 201)
	}
	c.Do("POST", c.Base+"/messages", `{"messages":[`+apiclient.Message("a1", "assistant", "I see.")+`,{"role":"user","content":"secret three"}]}`).Want(t, 201)

	c.Do("POST", c.Base+"/messages/none/purge", ``).Want(t, 404)
	c.Do("POST", c.Base+"/messages/purge?seq=9", ``).Want(t, 404)
	c.Do("POST", c.Base+"/messages/purge", ``).Want(t, 400)
	for range 2 {
		require.Contains(t, c.Do("POST", c.Base+"/messages/anna%40example.com/purge", ``).Want(t, 202), `{"id":"chat","purged_at":"20`)
		require.Contains(t, c.Do("GET", c.Base+"/erasure", "").Want(t, 200), `"done_at":null`)
	}
	require.Equal(t, []string{"I see."}, apiclient.Texts(t, c.Do("GET", c.Base+"/messages?view=live&limit=1", "").Want(t, 200)))
	for range 2 {
		c.Do("POST", c.Base+"/messages/purge?seq=4", ``).Want(t, 202)
	}
	c.Sees("I see.")
	c.Do("GET", c.Base+"/messages/anna%40example.com", "").Want(t, 404)

	log := c.Do("GET", c.Base+"/messages", "").Want(t, 200)
	require.Equal(t, 3, strings.Count(log, `"erased":true`), log)
	require.Contains(t, log, `{"seq":2,"role":"user","parts":[],"erased":true,"token_count":0,"metadata":{}`)
	require.Contains(t, c.Do("GET", c.Base+"/messages?seq=4", "").Want(t, 200), `"role":"user","content":"","erased":true`)
	for _, path := range []string{"/messages", "/tail", "/messages?view=live", "/context?scope=all", "/context?format=openai", "?edits=true"} {
		body := c.Do("GET", c.Base+path, "").Want(t, 200)
		require.NotContains(t, body, "secret", path)
		require.NotContains(t, body, "anna", path)
	}
}

func TestRewriteStoresNoPurgedMessage(t *testing.T) {
	c := httpdtest.NewChat(t)
	secret, reply := apiclient.Message("q1", "user", "secret"), apiclient.Message("a1", "assistant", "I see.")
	c.Do("POST", c.Base+"/messages", `{"messages":[`+secret+`,`+reply+`]}`).Want(t, 201)
	c.Do("POST", c.Base+"/messages/q1/purge", ``).Want(t, 202)
	stale := `{"from":"a1","messages":[` + secret + `,` + reply + `]}`
	require.Contains(t, c.Do("POST", c.Base+"/rewrite", stale).Want(t, 409), `"purged_ids":["q1"]`)
	c.Sees("I see.")

	sameWords := `{"from":"a1","messages":[` + apiclient.Message("q2", "user", "secret") + `]}`
	c.Do("POST", c.Base+"/rewrite", sameWords).Want(t, 200, 201)
	c.Sees("secret")
}

// TestRetryOfAPurgedWrite: the retry of a request whose message was purged meanwhile gets its first
// answer, and brings no text back.
func TestRetryOfAPurgedWrite(t *testing.T) {
	c := httpdtest.NewChat(t)
	send := func() string {
		req, err := http.NewRequest("PUT", "http://"+c.Addr+c.Base+"/messages/m", strings.NewReader(`{"message":`+apiclient.Message("m", "user", "secret")+`}`))
		require.NoError(t, err)
		req.Header.Set("Idempotency-Key", "k")
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return string(body)
	}
	require.Contains(t, send(), `{"seq":1,"status":"created"`)
	c.Do("POST", c.Base+"/messages/m/purge", ``).Want(t, 202)
	again := send()
	require.Contains(t, again, `{"seq":1,"status":"created"`)
	require.Contains(t, again, `"deduplicated":true`)
	require.NotContains(t, c.Do("GET", c.Base+"/messages", "").Want(t, 200), "secret")
}

// TestPurgeOfTheMessagePurge: ids that are also words of routes.
func TestPurgeOfTheMessagePurge(t *testing.T) {
	c := httpdtest.NewChat(t)
	for _, id := range []string{"purge", "upsert"} {
		path := c.Base + "/messages/" + id
		c.Do("PUT", path, `{"message":`+apiclient.Message(id, "user", "Hi.")+`}`).Want(t, 201)
		c.Do("GET", path, "").Want(t, 200)
		c.Do("POST", path+"/purge", ``).Want(t, 202)
		c.Do("GET", path, "").Want(t, 404)
		c.Do("GET", path+"/purge", "").Want(t, 405)
	}
}

// TestPurgeOfAReplacedMessage: by seq, an older version goes with those before it, and the newest
// stays. So does another message that was appended with the same id.
func TestPurgeOfAReplacedMessage(t *testing.T) {
	c := httpdtest.NewChat(t)
	for _, text := range []string{"one", "two", "three"} {
		c.Do("PUT", c.Base+"/messages/m", `{"message":`+apiclient.Message("m", "user", text)+`}`).Want(t, 200, 201)
	}
	c.Do("POST", c.Base+"/messages/purge?seq=2", ``).Want(t, 202)
	c.Sees("three")
	c.Do("POST", c.Base+"/messages", `{"message":`+apiclient.Message("m", "user", "four")+`}`).Want(t, 201)
	c.Do("POST", c.Base+"/messages/purge?seq=3", ``).Want(t, 202)
	c.Sees("four")
	require.Equal(t, 3, strings.Count(c.Do("GET", c.Base+"/messages", "").Body, `"erased":true`))
}

// TestPurgeReachesAnOriginalWithoutAnID edits a message by the id that the server has generated.
func TestPurgeReachesAnOriginalWithoutAnID(t *testing.T) {
	const list = `{"messages":[{"role":"user","content":"hidden"},{"role":"user","content":"secret"}]}`
	for _, id := range []string{"msg_2", "msg_seq_2"} {
		for _, purge := range []string{"/messages/" + id + "/purge", "/messages/purge?seq=4"} {
			for _, deleted := range []bool{false, true} {
				c := httpdtest.NewChat(t)
				c.Do("POST", c.Base+"/messages", list).Want(t, 201)
				c.Do("PUT", c.Base+"/messages/"+id, `{"message":`+apiclient.Message(id, "user", "secret too")+`}`).Want(t, 200)
				c.Do("PUT", c.Base+"/messages/"+id, `{"message":`+apiclient.Message(id, "user", "secret again")+`}`).Want(t, 200)
				if deleted {
					c.Do("DELETE", c.Base+"/messages/"+id, "").Want(t, 200)
				}
				c.Do("POST", c.Base+purge, "").Want(t, 202)
				require.NotContains(t, c.Do("GET", c.Base+"/messages", "").Body, "secret", purge)

				// The client's own msg_1 has not replaced the first message.
				c.Do("POST", c.Base+"/messages", `{"messages":[`+apiclient.Message("m", "user", "hi")+`,`+apiclient.Message("msg_1", "user", "own")+`]}`).Want(t, 201)
				if deleted {
					c.Do("DELETE", c.Base+"/messages?seq=1", "").Want(t, 200)
				}
				c.Do("POST", c.Base+"/messages/msg_1/purge", "").Want(t, 202)
				require.Contains(t, c.Do("GET", c.Base+"/messages", "").Body, "hidden")
			}
		}
	}
}

// TestPurgeOfHalfAToolPair: the window stays one that providers accept.
func TestPurgeOfHalfAToolPair(t *testing.T) {
	for _, gone := range []string{"2", "3"} {
		c := httpdtest.NewChat(t)
		c.Do("POST", c.Base+"/messages", `{"messages":[{"role":"user","content":"Is it there?"},
			{"role":"assistant","content":null,"tool_calls":[{"id":"c1","type":"function","function":{"name":"look","arguments":"{}"}}]},
			{"role":"tool","tool_call_id":"c1","content":"17 pieces"},{"role":"user","content":"Thanks."}]}`).Want(t, 201)
		c.Do("POST", c.Base+"/messages/purge?seq="+gone, ``).Want(t, 202)
		for _, format := range []string{"openai", "anthropic", "gemini"} {
			body := c.Do("GET", c.Base+"/context?format="+format, "").Want(t, 200)
			require.Contains(t, body, "Thanks.")
			require.NotContains(t, body, "17 pieces", format)
			require.Equal(t, gone == "3", strings.Contains(body, "look"), format)
			require.Equal(t, gone == "3", strings.Contains(body, "No result was recorded"), "a call that stays has a placeholder")
		}
	}
}

// TestExportOfAnErasedMessage: its place can be imported elsewhere.
func TestExportOfAnErasedMessage(t *testing.T) {
	c := httpdtest.NewChat(t)
	c.Do("POST", c.Base+"/messages", `{"messages":[{"role":"user","content":"secret"},{"role":"assistant","content":"Hm."}]}`).Want(t, 201)
	c.Do("POST", c.Base+"/messages/purge?seq=1", ``).Want(t, 202)
	page := c.Do("GET", c.Base+"/messages", "").Want(t, 200)
	list := page[strings.Index(page, `[`) : strings.LastIndex(page, `]`)+1]
	c.Do("PUT", "/v1/contexts/copy", `{}`).Want(t, 201)
	c.Do("POST", "/v1/contexts/copy/messages?import=true", `{"messages":`+list+`}`).Want(t, 201)
	again := c.Do("GET", "/v1/contexts/copy/messages", "").Want(t, 200)
	require.Contains(t, again, `"erased":true`)
}

// TestPurgeOfOldMessages: their text goes from answers at once, although files still have it.
func TestPurgeOfOldMessages(t *testing.T) {
	store := storetest.NodeWith(t, shard.Options{TailKeep: 20, SpillBytes: 1})
	c := httpdtest.NewChat(t, httpdtest.WithStore(store))
	// The messages of the window stay in memory, so the budget is small.
	c.Do("PUT", c.Base, `{"token_budget":60,"policy":{"strategy":"last_n","config":{"limit":10}}}`).Want(t, 200)
	for from := 0; from < 1000; from += 100 {
		var batch []string
		for i := from; i < from+100; i++ {
			batch = append(batch, apiclient.Message(strconv.Itoa(i), "user", "text "+strconv.Itoa(i)+"."))
		}
		c.Do("POST", c.Base+"/messages", `{"messages":[`+strings.Join(batch, ",")+`]}`).Want(t, 201)
	}
	require.Eventually(t, func() bool {
		var v state.View
		return store.Read([]byte("chat"), &v) == state.CodeOK && v.First > 100
	}, apiclient.Timeout, time.Millisecond, "old messages move to disk")
	c.Do("POST", c.Base+"/messages/30/purge", ``).Want(t, 202)
	c.Do("POST", c.Base+"/messages/purge?seq=32", ``).Want(t, 202)
	for _, query := range []string{"/messages?limit=60", "/messages?from_seq=31&limit=2", "/messages?seq=32", "/messages?view=live&limit=60", "/tail?before_seq=50&limit=40"} {
		body := c.Do("GET", c.Base+query, "").Want(t, 200)
		require.NotContains(t, body, "text 30.", query)
		require.NotContains(t, body, "text 31.", query)
	}
	log := c.Do("GET", c.Base+"/messages?from_seq=30&limit=4", "").Want(t, 200)
	require.Equal(t, 2, strings.Count(log, `"erased":true`))
	require.Contains(t, log, "text 29.")
	require.Contains(t, log, "text 32.")
}

// TestImportOfPurgedMessages: an export with purged messages can be imported, whatever they were.
func TestImportOfPurgedMessages(t *testing.T) {
	c := httpdtest.NewChat(t)
	for _, role := range []string{"user", "system", "tool", "developer", "model", "function", "assistant"} {
		for _, rest := range []string{`"content":""`, `"parts":[]`} {
			c.Do("PUT", "/v1/contexts/copy", `{}`).Want(t, 200, 201)
			m := `{"seq":1,"role":"` + role + `",` + rest + `,"erased":true,"token_count":0,"metadata":{},"inserted_at":"2026-01-24T12:00:15.120Z"}`
			c.Do("POST", "/v1/contexts/copy/messages?import=true", `{"message":`+m+`}`).Want(t, 201)
			require.Contains(t, c.Do("GET", "/v1/contexts/copy/messages", "").Want(t, 200), m)
			c.Do("POST", "/v1/contexts/copy/purge", "").Want(t, 202)
		}
	}
	c.Do("POST", c.Base+"/messages", `{"message":{"role":"user","parts":[],"erased":true}}`).Want(t, 400)
}
