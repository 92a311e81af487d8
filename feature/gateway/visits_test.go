package gateway_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

func TestVisitsWithOneGreetingKeepTheMemory(t *testing.T) {
	withNodes(t, 1, nil, func(t *testing.T, g *rig) {
		g.each("visits", func(g *rig, path, id string) {
			var asked []string
			for visit, turns := range []int{2, 1, 3} {
				said := []doc{assistant("Hello.")}
				prompt := "Today is " + []string{"Monday", "Tuesday", "Friday"}[visit]
				for range turns {
					question := fmt.Sprintf("question-%04d", len(asked))
					asked = append(asked, question)
					said = append(said, user(question))
					reply := fmt.Sprint("Reply ", len(asked))
					for _, attempt := range []string{"0", "1"} { // the first response is lost
						g.Next(func(r *testnode.Reply) { r.Say(reply) })
						g.OK("POST", path, testnode.Prompted(path, prompt, said...), "X-Fastpaca-Context", id, "X-Stainless-Retry-Count", attempt)
						require.Equal(t, asked, testnode.MarksIn(g.body()))
					}
					said = append(said, assistant(reply))
				}
			}
			require.Equal(t, asked, testnode.MarksIn(fmt.Sprint(g.History(id))))
		})
	})
}
