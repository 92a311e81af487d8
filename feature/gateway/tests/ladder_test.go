package tests_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

const historyLost = "X-Fastpaca-History-Lost"

// TestErrorsThatTheAdaptersShare runs the table of the adapters' tests.
func TestErrorsThatTheAdaptersShare(t *testing.T) {
	const address = "https://files.invalid/menu.jpg"
	const link = address + "?expires=1"
	var table struct {
		Good   struct{ Data string }
		Errors []struct {
			Name                   string
			Status, Calls, LeftOut int
			Error                  json.RawMessage
		}
	}
	text, err := os.ReadFile("../../../e2e/conformance/old-files.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &table))
	require.NotEmpty(t, table.Errors)
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for n, c := range table.Errors {
			g.each(fmt.Sprint("shared", n), func(g *rig, path, id string) {
				g.Intercept(nil)
				client := &chatClient{rig: g, path: path, id: id, mode: "append", model: "m"}
				client.send(new(int), withParts(inlineImage(path, table.Good.Data), imagePart(path, link)))
				failure := `{"error":` + strings.NewReplacer("$URL", link, "$PATH", address).Replace(string(c.Error)) + `}`
				g.Intercept(func(w http.ResponseWriter, _ *http.Request, body []byte) bool {
					isRejected := strings.Contains(string(body), link)
					if isRejected {
						http.Error(w, failure, c.Status)
					}
					return isRejected
				})
				ask := func() (res testnode.Result, calls int) {
					before := g.Count()
					res, _ = client.send(new(int), user("Well?"))
					return res, g.Count() - before
				}
				res, calls := ask()
				require.Equal(t, c.Calls, calls, c.Name)
				if c.LeftOut == 0 {
					require.Equal(t, c.Status, res.Status, c.Name)
					return
				}
				require.Equal(t, c.LeftOut, g.newestRecord(id).FilesLeftOut, c.Name)
				require.Equal(t, c.LeftOut == 1, strings.Contains(g.body(), table.Good.Data), c.Name)
				require.NotContains(t, testnode.JSON(g.newestRecord(id)), "files.invalid", "a record has no text")
				_, calls = ask()
				require.Equal(t, 1, calls, c.Name)
			})
		}
	})
}

func TestGoodImageStaysBesideARejectedOneThatIsThereTwice(t *testing.T) {
	const bad, good = "https://files.invalid/bad.png", "https://files.invalid/good.png"
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.each("twice", func(g *rig, path, id string) {
			g.Intercept(nil)
			c := g.chatWithImages(path, id, bad, bad)
			rejections := g.rejectFile(path, bad, rejection{status: 400, text: "no"})
			ask := func(input doc, wantFailed int) {
				res, failed := c.send(rejections, input)
				require.Equal(t, wantFailed, failed)
				require.Equal(t, "2", res.Header.Get(filesLeftOut))
				require.Contains(t, g.body(), good)
			}
			ask(withParts(imagePart(path, good)), 2)
			ask(user("Describe it."), 0)
			time.Sleep(16 * time.Minute)
			ask(user("Once more."), 1)
		})
	})
}

func TestAnotherNodeRepeatsNoFailedCall(t *testing.T) {
	const bad = "https://files.invalid/bad.png"
	withNodes(t, 3, nil, func(t *testing.T, g *rig) {
		c := g.chatWithImages(chat, "c", bad)
		rejections := g.rejectFile(chat, bad, rejection{status: 400, text: "no"})
		for n, wantFailed := range []int{2, 0, 0} {
			c.rig = g.on(g.server.URLs[n])
			res, failed := c.send(rejections, user("Go on."))
			require.Equal(t, "1", res.Header.Get(filesLeftOut))
			require.Equal(t, wantFailed, failed)
		}
	})
}

func TestTurnThatHasLostHistorySaysSo(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.each("lost", func(g *rig, path, id string) {
			g.storeExchanges(id, 10, 300)
			g.reject(400, "no", longerThan(2500))
			for i := range 3 {
				_, res := g.ask(path, id, "append", doc{"stream": i == 1}, "a")
				require.Equal(t, "unknown_error", res.Header.Get(historyLost))
				require.Equal(t, "unknown_error", g.newestRecord(id).HistoryLost)
			}
			g.Intercept(nil)
			_, res := g.ask(path, id, "append", nil, "b")
			require.Len(t, g.read(), 27, "the next turn has the whole window")
			require.Empty(t, res.Header.Get(historyLost))
			require.Empty(t, g.newestRecord(id).HistoryLost)
			require.Empty(t, g.newestRecord(id).Rungs)
		})
	})
}

func TestRecordOfAQuestionHidesNoFile(t *testing.T) {
	const file = "https://files.invalid/terms.png"
	withGateway(t, nil, func(t *testing.T, g *rig) {
		rejected := g.chatWithImages(chat, "rejected", file)
		rejected.send(g.rejectFile(chat, file, rejection{status: 400, text: "no"}), user("Go on."))
		g.Intercept(nil)
		require.NotEmpty(t, g.newestRecord("rejected").Rungs)

		c := g.chatWithImages(chat, "c", file)
		copied := testnode.With(user("Hi."), doc{"metadata": doc{"fastpaca_turn": g.newestRecord("rejected")}})
		g.OK("POST", contextPath("c")+"/messages", doc{"message": copied})
		c.send(new(int), user("Go on."))
		require.Contains(t, g.body(), file)
	})
}
