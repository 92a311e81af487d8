package tests_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/httpd/httpdtest"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/state"
)

func prose(n int) string { return strings.Repeat("The warehouse has replacement filters. ", n) }

func usedTokens(g *httpdtest.Rig, id, query string) uint64 {
	return jsonscan.ParseFields([]byte(g.OK(200, "GET", "/v1/contexts/"+id+"/context?"+query, ""))).Number("used_tokens")
}

// A context whose estimator was chosen for a model shows what that model counts.
func TestReadCountsAsItsModelDoes(t *testing.T) {
	g := httpdtest.New(t, learning)
	messages := strings.Join([]string{say("user", prose(20)), say("assistant", prose(30)), say("user", prose(5))}, ",")
	store := func(id, settings string) {
		g.OK(201, "POST", "/v1/contexts/"+id+"/messages?create=true", `{"context":`+settings+`,"messages":[`+messages+`]}`)
	}
	store("c", `{}`)
	store("claude", `{"token_estimator":"anthropic:claude-opus-5"}`)
	store("exact", `{"token_estimator":"tiktoken:gpt-4o"}`)
	asGPT, asClaude := usedTokens(g, "c", "format=openai"), usedTokens(g, "claude", "format=anthropic")
	require.Greater(t, asClaude, asGPT)
	require.Greater(t, asGPT, usedTokens(g, "exact", "format=openai"), "only a chosen tiktoken: leaves out the framing")

	before := described(g, "c")
	require.Equal(t, asClaude, usedTokens(g, "c", "format=anthropic"))
	require.Equal(t, asClaude, usedTokens(g, "c", "format=openai&model=claude-opus-5"))
	require.Equal(t, asGPT, usedTokens(g, "c", "format=openai"))
	require.Equal(t, before, described(g, "c"), "a read changes nothing")
	require.Equal(t, usedTokens(g, "exact", ""), usedTokens(g, "exact", "format=anthropic&model=claude-opus-5"))

	reply := `{"message":{"role":"assistant","content":"Yes.","token_count":9},"record":{"model":"claude-opus-5"}}`
	g.OK(201, "POST", "/v1/contexts/c/messages", reply)
	require.Equal(t, asClaude+9, usedTokens(g, "c", ""), "older messages count as the learned model does")
	require.Equal(t, asGPT+9, usedTokens(g, "c", "model=gpt-4o"), "a client's count holds for every model")
}

// thinkingChat talks to a Claude whose signatures hold only after the messages that it has seen.
type thinkingChat struct {
	g        *httpdtest.Rig
	previous []string
	turns    int
}

// turn asks and answers, and reports whether the window has continued the previous one.
func (c *thinkingChat) turn() (isCached bool) {
	c.turns++
	const path = "/v1/contexts/c/messages?create=true"
	question := say("user", fmt.Sprint(c.turns, prose(2+c.turns%5)))
	answer := c.g.OK(201, "POST", path+"&window=true&format=anthropic", `{"context":{"token_budget":3000},"message":`+question+`}`)
	var response struct {
		Window struct {
			Messages []struct{ Content json.RawMessage }
		}
	}
	require.NoError(c.g.T, json.Unmarshal([]byte(answer), &response))

	var said []string
	sign := func() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(said, "\n")))) }
	for _, m := range response.Window.Messages {
		var blocks []struct{ Text, Signature string }
		if json.Unmarshal(m.Content, &blocks) != nil {
			blocks = make([]struct{ Text, Signature string }, 1)
			require.NoError(c.g.T, json.Unmarshal(m.Content, &blocks[0].Text))
		}
		for _, block := range blocks {
			if block.Signature != "" {
				require.Equal(c.g.T, sign(), block.Signature, "Claude rejects turn %d", c.turns)
			} else {
				said = append(said, block.Text)
			}
		}
	}
	reply := `{"role":"assistant","content":[{"type":"thinking","thinking":"Hm.","signature":%q},{"type":"text","text":%q}]}`
	c.g.OK(201, "POST", path, `{"record":{"model":"claude-opus-5"},"message":`+fmt.Sprintf(reply, sign(), prose(3))+`}`)

	isCached = len(said) >= len(c.previous) && slices.Equal(c.previous, said[:len(c.previous)])
	c.previous = said
	return isCached
}

func TestUpgradeInMidConversationCostsOneCut(t *testing.T) {
	suite.Sequential(t)
	const turns = 120
	misses := func(upgradeAt int) (n int) {
		chat := thinkingChat{g: httpdtest.NewAt(t, state.RulesWindows-1, learning)}
		for turn := range turns {
			if turn == upgradeAt {
				chat.g.Store.Raise(state.RulesWindows)
			}
			if !chat.turn() {
				n++
			}
		}
		if upgradeAt < turns {
			require.Equal(t, state.DefaultsFitted, described(chat.g, "c").Text("defaults"))
		}
		return n
	}
	usual := max(misses(0), misses(turns))
	require.Positive(t, usual)
	for _, upgradeAt := range []int{1, 10, 33, 47, 70} {
		require.LessOrEqual(t, misses(upgradeAt), usual+1, "upgraded before turn %d", upgradeAt)
	}
}
