package fork_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/httpd/httpdtest"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/testkit/apiclient"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/state"
)

var forkSeeds = flag.Uint64("fork-seeds", 30, "conversations of TestWholeForkServesTheSameWindow")

// ownFields matches the fields of a window that belong to one context: its numbering and its times.
var ownFields = regexp.MustCompile(`"(seq|version)":\d+,| seq \d+|,"inserted_at":"[^"]*"|,"(segments|omitted_replies)":\[[^]]*]`)

// served returns the response to a read of the window, without ownFields.
func served(g *apiclient.Client, id, query string) string {
	text := g.Do("GET", "/v1/contexts/"+id+"/context"+query, "").Body
	// "omitted_replies" has seqs too, so a mark in each of those messages takes its place.
	for _, seq := range jsonscan.List(jsonscan.Lookup([]byte(text), "omitted_replies")) {
		text = strings.Replace(text, `{"seq":`+string(seq)+`,`, `{"reply_omitted":true,`, 1)
	}
	return ownFields.ReplaceAllString(text, "")
}

func TestForkKeepsUsageReports(t *testing.T) {
	for _, rules := range []uint32{state.ServedRules, state.NewestRules} {
		g := httpdtest.NewAt(t, rules)
		g.OK(201, "PUT", "/v1/contexts/c", `{"token_budget":2000,"policy":{"strategy":"budget","config":{"keep_first":0}}}`)
		for i := range 80 {
			role := []string{"user", "assistant"}[i%2]
			g.OK(201, "POST", "/v1/contexts/c/messages", `{"message":`+apiclient.Message(strconv.Itoa(i+1), role, strings.Repeat("x", 172))+`}`)
		}
		g.OK(200, "POST", "/v1/contexts/c/usage", `{"used_tokens":1000,"input_tokens":2000}`)
		length := func(id string) int {
			return len(apiclient.Texts(t, g.OK(200, "GET", "/v1/contexts/"+id+"/context", "")))
		}
		require.Equal(t, 16, length("c"))

		g.Fork("c", `{"id":"whole"}`)
		require.Equal(t, 16, length("whole"))
		g.Fork("c", `{"id":"earlier","through":"78"}`)
		require.Equal(t, 22, length("earlier"), "as many as fit before the last cut")
	}
}

// TestForkBeforeASummary: a fork has the newest summary or compaction that ends within it, if the
// source still knows that one.
func TestForkBeforeASummary(t *testing.T) {
	for _, rules := range []uint32{state.ServedRules, state.NewestRules} {
		g := httpdtest.NewAt(t, rules)
		g.OK(201, "PUT", "/v1/contexts/c", `{"policy":{"strategy":"manual"}}`)
		say := func(ids ...string) {
			for _, id := range ids {
				g.OK(201, "POST", "/v1/contexts/c/messages", `{"message":`+apiclient.Message(id, "user", id)+`}`)
			}
		}
		say("1", "2")
		g.OK(200, "POST", "/v1/contexts/c/compact", `{"replacement":[]}`)
		say("3")
		g.OK(201, "POST", "/v1/contexts/c/messages", `{"message":`+apiclient.Message("4", "assistant", "4")+`}`)
		g.OK(200, "POST", "/v1/contexts/c/summaries", `{"through_seq":4,"messages":[`+apiclient.Message("s", "user", "So far.")+`]}`)
		say("5", "6")
		for through, want := range map[string]string{"1": "[1]", "2": "[]", "3": "[3]", "4": "[So far.]", "5": "[So far. 5]", "6": "[So far. 5 6]"} {
			g.Fork("c", `{"id":"d`+through+`","through":"`+through+`"}`)
			got := apiclient.Texts(t, g.OK(200, "GET", "/v1/contexts/d"+through+"/context", ""))
			require.Equal(t, want, fmt.Sprint(got), "version %d, through %s", rules, through)
		}
	}
}

// TestWholeForkServesTheSameWindow forks random conversations, and then continues both sides alike.
// Each seed is a subtest, and -fork-seeds runs more of them.
func TestWholeForkServesTheSameWindow(t *testing.T) {
	suite.Sequential(t)
	g := httpdtest.New(t)
	seeds := []uint64{768} // its window begins with a call that the summary covers
	count := *forkSeeds
	if testing.Short() {
		count = 3
	}
	for seed := range count {
		seeds = append(seeds, 1000+seed)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := &randomChat{Rig: *g, Rand: rand.New(rand.NewPCG(seed, 0))}
			c.Client = &apiclient.Client{T: t, Addr: g.Addr}
			source := fmt.Sprint("chat", seed)
			c.ids = []string{source}
			c.OK(201, "PUT", "/v1/contexts/"+source, c.settings(int(seed)))
			if c.IntN(2) == 0 {
				c.add(apiclient.Message(c.newID(), "system", c.text()))
			}
			for range 5 + c.IntN(30) {
				c.step()
			}
			c.Fork(source, `{"id":"`+source+`-fork"}`)
			c.Fork(source+"-fork", `{"id":"`+source+`-second"}`)
			c.ids = append(c.ids, source+"-fork", source+"-second")
			c.compare("")
			c.compare("?scope=all")
			c.compare("?budget_tokens=150")
			c.compare("?budget_tokens=5000")
			c.compare("?format=anthropic")
			for range 3 {
				c.exchange()
				c.compare("")
			}
		})
	}
	g.Store.Restart(t) // snapshots are validated when they are loaded
}

// randomChat writes the same conversation to the contexts ids.
type randomChat struct {
	httpdtest.Rig
	*rand.Rand
	ids      []string
	messages int // that have an id so far
}

func (c *randomChat) compare(query string) {
	c.T.Helper()
	want := served(c.Client, c.ids[0], query)
	for _, id := range c.ids[1:] {
		require.Equal(c.T, want, served(c.Client, id, query), "%s/context%s", id, query)
	}
}

// send allows the errors of a write that names a message which is gone.
func (c *randomChat) send(method, below, body string) {
	for _, id := range c.ids {
		a := c.Do(method, "/v1/contexts/"+id+below, body)
		require.Contains(c.T, []int{200, 201, 202, 404, 409}, a.Status, "%s %s: %s", method, below, a.Body)
	}
}

func (c *randomChat) add(messages ...string) {
	c.send("POST", "/messages", `{"messages":[`+strings.Join(messages, ",")+`]}`)
}

func (c *randomChat) text() string { return strings.Repeat("word ", 1+c.IntN(25)) }

func (c *randomChat) newID() string {
	c.messages++
	return fmt.Sprint("m", c.messages)
}

// oldID returns the id of an earlier message, mostly of a recent one.
func (c *randomChat) oldID() string {
	back := c.IntN(c.messages + 1)
	return fmt.Sprint("m", c.messages-c.IntN(back+1))
}

func (c *randomChat) settings(policy int) string {
	strategy := []string{"last_n", "skip_parts", "budget", "summarize", "manual"}[policy%5]
	var config []string
	if strategy == "last_n" || strategy == "skip_parts" {
		config = append(config, fmt.Sprintf(`"limit":%d`, 3+c.IntN(12)))
	}
	if strategy != "manual" && c.IntN(2) == 0 {
		config = append(config, []string{`"keep_first":1`, `"max_tool_result_tokens":16`, `"keep_tool_results":1`}[c.IntN(3)])
	}
	return fmt.Sprintf(`{"token_budget":%d,"policy":{"strategy":%q,"config":{%s}}}`, 300+c.IntN(500), strategy, strings.Join(config, ","))
}

// exchange appends a question, some tool steps and a reply with signed thinking.
func (c *randomChat) exchange() {
	messages := []string{apiclient.Message(c.newID(), "user", c.text())}
	for range c.IntN(3) {
		call := c.newID()
		messages = append(messages,
			fmt.Sprintf(`{"id":%q,"role":"assistant","parts":[{"type":"text","text":"Wait."},{"type":"tool_call","id":%[1]q,"name":"find","payload":{}}]}`, call),
			fmt.Sprintf(`{"id":%q,"role":"tool","parts":[{"type":"tool_result","id":%q,"output":%q}]}`, c.newID(), call, c.text()))
	}
	messages = append(messages, fmt.Sprintf(
		`{"id":%q,"role":"assistant","content":[{"type":"thinking","thinking":"Hm.","signature":%[1]q},{"type":"text","text":%q}]}`, c.newID(), c.text()))
	for len(messages) > 0 {
		n := 1 + c.IntN(len(messages))
		c.add(messages[:n]...)
		messages = messages[n:]
	}
}

func (c *randomChat) step() {
	switch c.IntN(24) {
	case 0:
		id := c.oldID()
		c.send("PUT", "/messages/"+id, `{"message":`+apiclient.Message(id, "user", c.text())+`}`)
	case 1:
		c.send("DELETE", "/messages/"+c.oldID(), "")
	case 2:
		c.send("POST", "/messages/"+c.oldID()+"/purge", "")
	case 3:
		c.send("POST", "/rewrite", `{"from":"`+c.oldID()+`","messages":[`+apiclient.Message(c.newID(), "user", c.text())+`]}`)
	case 4:
		c.send("POST", "/summaries", fmt.Sprintf(`{"through_seq":%d,"messages":[%s]}`, 1+c.IntN(c.messages+1), apiclient.TextMessage(c.text())))
	case 5:
		replacement := []string{"", apiclient.TextMessage(c.text())}[c.IntN(2)]
		if c.IntN(2) == 0 {
			c.send("POST", "/compact", `{"replacement":[`+replacement+`]}`)
		}
	case 6, 7:
		var window struct {
			Used int `json:"used_tokens"`
		}
		require.NoError(c.T, json.Unmarshal([]byte(served(c.Client, c.ids[0], "")), &window))
		c.send("POST", "/usage", fmt.Sprintf(`{"used_tokens":%d,"input_tokens":%d}`, window.Used, max(window.Used-20+c.IntN(80), 1)))
	case 8:
		c.send("PUT", "", c.settings(c.IntN(5)))
	default:
		c.exchange()
	}
}
