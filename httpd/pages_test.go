package httpd

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Following the cursors in either direction yields every message once, whichever limit ends a page.
func TestCursorsYieldEveryMessageOnce(t *testing.T) {
	g := newRig(t)
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := &movedChat{chatRig: &chatRig{g, fmt.Sprint("/v1/contexts/seed", seed)}}
		for i := range 25 {
			text := fmt.Sprint(i, strings.Repeat(".", random.IntN(600)))
			switch n := random.IntN(10); {
			case n < 4 || len(c.live) == 0:
				c.add(&sentMessage{id: fmt.Sprint("q", i), text: text})
			case n < 9:
				c.step(fmt.Sprint("a", i/6))
			default:
				c.change(random.IntN(len(c.live)), text)
			}
		}
		var steps, joined []string
		for i, m := range c.live {
			steps = append(steps, m.text)
			if i == 0 || m.id != c.live[i-1].id {
				joined = append(joined, "")
			}
			joined[len(joined)-1] += m.text
		}
		g.s.maxAnswer = 100 + random.IntN(3000)
		limit := 1 + random.IntN(12)
		for query, want := range map[string][]string{"": joined, "&steps=true": steps, "&format=ai-sdk": joined} {
			page := func(cursor string, seq uint64) jsonscan.Fields {
				return jsonscan.ParseFields(c.send("GET", fmt.Sprintf("/messages?view=live&limit=%d&%s=%d%s", limit, cursor, seq, query), ""))
			}
			var forward, backward []string
			for from := uint64(1); from > 0; {
				p := page("from_seq", from)
				forward, from = append(forward, joinedTexts(p)...), p.Number("next_seq")
			}
			for before := uint64(1<<53 - 1); before > 0; {
				p := page("before_seq", before)
				backward, before = slices.Concat(joinedTexts(p), backward), p.Number("prev_seq")
			}
			require.Equal(t, want, forward, c.base+query)
			require.Equal(t, want, backward, c.base+query)
		}
	}
}

func TestScrollingUpDuringARun(t *testing.T) {
	c := chatWithRun(newRig(t), "chat")
	before := c.getFields("/messages?view=live&from_seq=-1").Number("prev_seq")
	c.addSteps(4, "a", "D")
	require.Equal(t, []string{"q1", "ABCD"}, joinedTexts(c.getFields(fmt.Sprint("/messages?view=live&before_seq=", before))))
}
