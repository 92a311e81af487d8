package tests_test

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

const filesLeftOut = "X-Fastpaca-Files-Left-Out"

// chatClient is a program in one mode of history. It resends its history, except in "append".
type chatClient struct {
	*rig
	path, id, mode, model string
	history               []doc
}

// send makes a turn, and returns the response and the number of the provider's calls that have failed.
func (c *chatClient) send(rejections *int, input ...doc) (res testnode.Result, failed int) {
	before, list := *rejections, slices.Concat(c.history, input)
	res = c.Do("POST", c.path, doc{"model": c.model, listField(c.path): list}, "X-Fastpaca-Context", c.id, "X-Fastpaca-History", c.mode)
	if res.Status == http.StatusOK && c.mode != "append" {
		c.history = append(list, assistant(fmt.Sprintf("answer %d.", c.Count())))
	}
	return res, *rejections - before
}

// pngOf returns a square PNG of about size bytes in base64.
func pngOf(side, size int) string {
	head := binary.BigEndian.AppendUint32([]byte("\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR"), uint32(side))
	head = binary.BigEndian.AppendUint32(head, uint32(side))
	return base64.StdEncoding.EncodeToString(append(head, make([]byte, size)...))
}

func inlineImage(path, data string) doc {
	if path == messages {
		return doc{"type": "image", "source": doc{"type": "base64", "media_type": "image/png", "data": data}}
	}
	return imagePart(path, "data:image/png;base64,"+data)
}

func inlinePDF(path, data string) doc {
	url := "data:application/pdf;base64," + data
	return map[string]doc{
		chat:      {"type": "file", "file": doc{"filename": "scan.pdf", "file_data": url}},
		messages:  {"type": "document", "source": doc{"type": "base64", "media_type": "application/pdf", "data": data}},
		responses: {"type": "input_file", "filename": "scan.pdf", "file_data": url},
	}[path]
}

func uploadedFile(path, id string) doc {
	return map[string]doc{
		chat:      {"type": "file", "file": doc{"file_id": id}},
		messages:  {"type": "document", "source": doc{"type": "file", "file_id": id}},
		responses: {"type": "input_file", "file_id": id},
	}[path]
}

func withParts(parts ...doc) doc { return doc{"role": "user", "content": parts} }

// placeOf returns the indexes that lead to the innermost part with a text, as in ".2.content.0".
func placeOf(list []byte, text string) string {
	for i, element := range jsonscan.List(list) {
		if !strings.Contains(string(element), text) {
			continue
		}
		for _, field := range []string{"content", "output"} {
			if inner := placeOf(jsonscan.ParseFields(element).Get(field), text); inner != "" {
				return fmt.Sprint(".", i, ".", field, inner)
			}
		}
		return fmt.Sprint(".", i)
	}
	return ""
}

// fileKind is a way to attach a file. Its part has the text content, which an error can repeat if isName is set.
type fileKind struct {
	name, content string
	part          func(path, content string) doc
	isName        bool
}

// rejection is a provider's error for a file. Its text may have $name or $place.
type rejection struct {
	status int
	text   string
}

func (g *rig) rejectFile(path, content string, how rejection) (count *int) {
	count = new(int)
	g.Intercept(func(w http.ResponseWriter, _ *http.Request, body []byte) bool {
		place := placeOf(jsonscan.ParseFields(body).Get(listField(path)), content)
		if place == "" {
			return false
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		*count++
		w.WriteHeader(how.status)
		fmt.Fprintf(w, `{"error":{"message":%q}}`, strings.NewReplacer("$name", content, "$place", listField(path)+place).Replace(how.text))
		return true
	})
	return count
}

func TestNoRejectedFileEndsAChat(t *testing.T) {
	kinds := []fileKind{
		{"url", "https://files.invalid/bad.png", imagePart, true},
		{"id", "file_bad", uploadedFile, true},
		{"photo", pngOf(100, 300), inlineImage, false},
		{"pdf", base64.StdEncoding.EncodeToString([]byte("%PDF-1.4 truncated")), inlinePDF, false},
	}
	rejections := []rejection{
		{400, "Timeout while downloading $name."},
		{404, "Not found: $name"},
		{410, "The file has expired."},
		{500, "403, message='Forbidden', url='$name'"},
		{400, "$place.source: exceeds 5 MB maximum"},
		{400, "Could not process image"},
		{500, "image input is not supported"},
		{403, "organization_media_urls_disabled"},
		{422, "no"},
	}
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for k, kind := range kinds {
			for n, how := range rejections {
				if strings.Contains(how.text, "$name") && !kind.isName {
					continue
				}
				for h, holder := range []string{"question", "result"} {
					modes := []string{"append", "auto", "full", "record"}
					inTurn := (k + n + h) % len(modes)
					for _, mode := range sized(modes, modes[inTurn:inTurn+1]) {
						g.sample(fmt.Sprint(kind.name, n, holder, mode), func(g *rig, path, id string) {
							outliveFile(&chatClient{rig: g, path: path, id: id, mode: mode, model: "m"}, kind, how, holder)
						})
					}
				}
			}
		}
		require.Contains(t, g.server.Log(), "gateway_context_lost")
	})
}

// outliveFile begins a chat with a good file and one that the provider rejects later. holder has the latter.
func outliveFile(c *chatClient, kind fileKind, how rejection, holder string) {
	const good = "https://files.invalid/good.png"
	t, bad := c.T, kind.part(c.path, kind.content)
	input := []doc{withParts(bad)}
	if holder == "result" {
		input = photoStep(c.path, []doc{bad})
	}
	for _, turn := range [][]doc{{withParts(imagePart(c.path, good))}, input} {
		res, _ := c.send(new(int), turn...)
		require.Equal(t, http.StatusOK, res.Status, res.Text)
	}
	require.Contains(t, c.body(), kind.content)

	rejections := c.rejectFile(c.path, kind.content, how)
	isNamed := strings.Contains(how.text, "$")
	leftOut := map[bool]string{true: "1", false: "2"}[isNamed]
	for i := range 3 {
		res, failed := c.send(rejections, user(fmt.Sprint("Question ", i)))
		require.Equal(t, http.StatusOK, res.Status, res.Text)
		require.Equal(t, []int{2, 0, 0}[i], failed, "turn %d", i)
		require.Equal(t, leftOut, res.Header.Get(filesLeftOut))
		require.Equal(t, isNamed, strings.Contains(c.body(), good))
		require.Equal(t, 2+i, strings.Count(c.body(), `"answer `), "no reply is lost")
	}
	stored := c.OK("GET", contextPath(c.id)+"/messages?view=live", nil).Text
	require.Contains(t, stored, testnode.JSON(bad))
	require.Equal(t, 3, strings.Count(stored, `"files_left_out":`+leftOut))

	res, _ := c.send(rejections, withParts(bad))
	require.Equal(t, how.status, res.Status, "the newest question keeps its file")
}

// chatWithImages returns a client that has asked about these URLs, one in each turn.
func (g *rig) chatWithImages(path, id string, urls ...string) *chatClient {
	c := &chatClient{rig: g, path: path, id: id, mode: "append", model: "m"}
	for _, url := range urls {
		c.send(new(int), withParts(imagePart(path, url)))
	}
	return c
}

func TestWhatIsRememberedOfARejectedFile(t *testing.T) {
	const bad, next = "https://files.invalid/bad.png", "https://files.invalid/next.png"
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for n, text := range []string{"Cannot download $name", "Bad image"} {
			g.sample(fmt.Sprint("remembered", n), func(g *rig, path, id string) {
				c := g.chatWithImages(path, id, bad)
				rejections := g.rejectFile(path, bad, rejection{status: 400, text: text})
				failures := func(input doc) int {
					res, failed := c.send(rejections, input)
					require.Equal(t, http.StatusOK, res.Status)
					return failed
				}
				require.Equal(t, 2, failures(withParts(imagePart(path, next))))
				require.Equal(t, 0, failures(user("a")))
				require.Contains(t, g.body(), next, "a later file stays")

				c.model = "other"
				require.Equal(t, 2, failures(user("b")), "another model may accept it")
				c.model = "m"
				time.Sleep(10 * time.Minute)
				require.Equal(t, 0, failures(user("c")))
				time.Sleep(6 * time.Minute)
				require.Equal(t, 1, failures(user("d")), "turns do not prolong it")
				require.Contains(t, g.body(), next, "the earlier rung is the first retry")

				g.Intercept(nil)
				failures(withParts(imagePart(path, bad)))
				failures(user("e"))
				require.Equal(t, 2, strings.Count(g.body(), bad), "the provider has accepted it again")
			})
		}
	})
}

func TestFilesThatAreNamedOneAtATime(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for expired, want := range map[int]string{2: "2", 5: "6"} {
			urls := []string{"https://files.invalid/good"}
			for i := range expired {
				urls = append(urls, fmt.Sprint("https://files.invalid/expired", i))
			}
			c, rejections := g.chatWithImages(chat, fmt.Sprint("expired", expired), urls...), 0
			g.Intercept(func(w http.ResponseWriter, _ *http.Request, body []byte) bool {
				at := slices.IndexFunc(urls[1:], func(url string) bool { return strings.Contains(string(body), url) })
				if at >= 0 {
					rejections++
					http.Error(w, `{"error":{"message":"Gone: `+urls[1+at]+`"}}`, http.StatusBadRequest)
				}
				return at >= 0
			})
			for _, wantFailed := range []int{min(expired, 3) + 1, 0} {
				res, failed := c.send(&rejections, user("Go on."))
				require.Equal(t, want, res.Header.Get(filesLeftOut))
				require.Equal(t, wantFailed, failed)
			}
			g.Intercept(nil)
		}
	})
}

func TestOtherErrorsCostNoFile(t *testing.T) {
	const url = "https://files.invalid/good.png"
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for status, text := range map[int]string{500: "Internal error", 502: "Bad gateway", 503: "The image servers are busy", 429: "Too many images a minute"} {
			c := g.chatWithImages(chat, fmt.Sprint("outage", status), url)
			res, failed := c.send(g.reject(status, text, containing(url)), user("Go on."))
			require.Equal(t, [2]int{status, 1}, [2]int{res.Status, failed})
			g.Intercept(nil)
		}

		c := g.chatWithImages(messages, "unknown-part", url)
		g.OK("POST", contextPath(c.id)+"/messages", doc{"messages": []doc{user("More."),
			{"role": "assistant", "content": []doc{{"type": "novelty"}, {"type": "text", "text": "Here."}}, "stop_reason": "end_turn"}}})
		res, failed := c.send(g.reject(400, "novelty is none of 'text', 'image'", containing("novelty")), user("Go on."))
		require.Equal(t, [2]int{http.StatusOK, 3}, [2]int{res.Status, failed})
		require.Contains(t, g.body(), url)
	})
}

func TestProviderJudgesANewFile(t *testing.T) {
	panorama, page := pngOf(9000, 30), pngOf(2001, 30)
	// With three nodes, the count mostly comes from another.
	withNodes(t, 3, nil, func(t *testing.T, g *rig) {
		g.Default = g.replyNumbered
		for _, mode := range []string{"append", "auto", "full"} {
			for data, c := range map[string]struct{ files, laterLeftOut int }{panorama: {1, 1}, page: {23, 3}} {
				client := &chatClient{rig: g, path: messages, id: fmt.Sprint(mode, c.files), mode: mode, model: "m"}
				g.OK("PUT", contextPath(client.id), doc{"token_budget": 500_000})
				res, _ := client.send(new(int), withParts(slices.Repeat([]doc{inlineImage(messages, data)}, c.files)...))
				require.Empty(t, res.Header.Get(filesLeftOut))
				require.Equal(t, c.files, strings.Count(g.body(), data))

				for range 2 { // the second window reuses the rendering of the first
					res, _ = client.send(new(int), user(fmt.Sprint("After call ", g.Count())))
					require.Equal(t, fmt.Sprint(c.laterLeftOut), res.Header.Get(filesLeftOut))
					require.Equal(t, c.files-c.laterLeftOut, strings.Count(g.body(), data))
				}
				require.Contains(t, g.OK("GET", contextPath(client.id)+"/messages", nil).Text, fmt.Sprint(`"files_left_out":`, c.laterLeftOut))
			}
		}

		question := withParts(inlineImage(messages, panorama))
		for range 2 { // a regeneration
			g.OK("POST", messages, doc{"model": "m", "messages": []doc{question}}, "X-Fastpaca-Context", "again", "X-Fastpaca-History", "full")
			require.Contains(t, g.body(), panorama)
		}
		g.OK("POST", contextPath("unanswered")+"/messages?create=true", doc{"message": question})
		res := g.turn(messages, "unanswered", nil, "Something else.")
		require.Equal(t, "1", res.Header.Get(filesLeftOut), "a file without a reply is an older one too")
	})
}

func TestFileOfTenMegabytesIsStored(t *testing.T) {
	if testing.Short() {
		t.Skip("its subject is a limit of many MiB")
	}
	suite.Sequential(t)
	photo := pngOf(4000, 10<<20)
	// The rig's own log has smaller segments.
	withNodes(t, 3, map[string]string{"FASTPACA_WAL_SEGMENT_BYTES": "64MiB"}, func(t *testing.T, g *rig) {
		g.Default = g.replyNumbered
		ids := []string{"rest", "gateway"}
		g.OK("POST", contextPath("rest")+"/messages?create=true", doc{"message": withParts(inlineImage(chat, photo))})
		g.OK("POST", chat, doc{"model": "m", "messages": []doc{withParts(inlineImage(chat, photo))}}, "X-Fastpaca-Context", "gateway")
		require.EqualValues(t, 1, g.OK("GET", contextPath("gateway"), nil).Body()["version"], "the turn is one write")

		dir := t.TempDir()
		g.command("export", "-o", dir+"/export")
		g.command("backup", dir+"/backup")
		for _, commands := range [][][]string{
			{{"import", "-i", dir + "/export", "--context", ids[0], "--context", ids[1]}},
			{{"restore", "--context", ids[0], dir + "/backup"}, {"restore", "--context", ids[1], dir + "/backup"}},
		} {
			for _, id := range ids {
				g.OK("POST", contextPath(id)+"/purge", nil)
			}
			for _, args := range commands {
				g.command(args...)
			}
			for _, id := range ids {
				g.turn(chat, id, nil, "And now?")
				require.True(t, strings.Contains(g.body(), photo), id)
			}
		}
	})
}

func TestResentQuestionWithARejectedFileCostsOnlyThat(t *testing.T) {
	const good = "https://files.invalid/good.png"
	bad := pngOf(100, 300)
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for _, mode := range []string{"append", "auto", "full", "record"} {
			for n, first := range []doc{withParts(imagePart(chat, good)), user("Hello.")} {
				for _, path := range testnode.Paths {
					if n == 0 {
						first = withParts(imagePart(path, good))
					}
					g.Intercept(nil)
					c := &chatClient{rig: g, path: path, id: fmt.Sprint(mode, n, len(path)), mode: mode, model: "m"}
					c.send(new(int), first)
					c.send(new(int), user("Second question."))
					rejections := g.rejectFile(path, bad, rejection{status: 400, text: "unsupported image"})
					failing := withParts(inlineImage(path, bad))
					res, _ := c.send(rejections, failing)
					require.Equal(t, http.StatusBadRequest, res.Status, c.id)

					for turn, input := range [][]doc{{failing, user("Never mind.")}, {user("And now?")}} {
						res, failed := c.send(rejections, input...)
						require.Equal(t, http.StatusOK, res.Status, res.Text)
						require.Equal(t, "1", res.Header.Get(filesLeftOut), c.id)
						require.Contains(t, c.body(), "Second question.", c.id)
						require.Equal(t, n == 0, strings.Contains(c.body(), good), c.id)
						require.Equal(t, turn == 0, failed > 0, c.id)
					}
				}
			}
		}
	})
}

func TestErrorPageOfAProxyCostsNoFile(t *testing.T) {
	const good = "https://files.invalid/good.png"
	withGateway(t, nil, func(t *testing.T, g *rig) {
		c := &chatClient{rig: g, path: chat, id: "c", mode: "append", model: "m"}
		c.send(new(int), withParts(imagePart(chat, good)))
		g.Next(testnode.FailWith(502, `<html><script>document.getElementById("x")</script></html>`))
		res, _ := c.send(new(int), user("Well?"))
		require.Equal(t, http.StatusBadGateway, res.Status)
		c.send(new(int), user("Well?"))
		require.Contains(t, c.body(), good)
	})
}

func TestSlowDownloadOfANewFileCostsNoOlderOne(t *testing.T) {
	const old, slow = "https://files.invalid/old.png", "https://files.invalid/slow.png"
	for _, reason := range []string{"Timeout while downloading " + slow + ".", "Unable to download the file."} {
		withGateway(t, nil, func(t *testing.T, g *rig) {
			g.each("slow", func(g *rig, path, id string) {
				c := g.chatWithImages(path, id, old)
				g.Next(testnode.FailWith(400, `{"error":{"message":"`+reason+`"}}`))
				for _, input := range []doc{withParts(imagePart(path, slow)), user("Compare them.")} {
					res, _ := c.send(new(int), input)
					require.Equal(t, http.StatusOK, res.Status, res.Text)
					require.Contains(t, c.body(), old, reason)
					require.Contains(t, c.body(), slow)
				}
			})
		})
	}
}

func TestOlderFilesReturnAfterTwoFailedDownloadsBesideANewOne(t *testing.T) {
	const old, slow = "https://files.invalid/old.png", "https://files.invalid/slow.png"
	for _, reason := range []string{"Timeout while downloading " + slow + ".", "Unable to download the file."} {
		withGateway(t, nil, func(t *testing.T, g *rig) {
			c := g.chatWithImages(messages, "slow", old)
			for range 2 {
				g.Next(testnode.FailWith(400, `{"error":{"message":"`+reason+`"}}`))
			}
			for _, input := range []doc{withParts(imagePart(messages, slow)), user("Compare them.")} {
				res, _ := c.send(new(int), input)
				require.Equal(t, http.StatusOK, res.Status, res.Text)
			}
			require.Contains(t, c.body(), old, reason)
		})
	}
}

func TestNewFilesStayBesideAnExpiredOneThatNoErrorNames(t *testing.T) {
	const expired, first, second = "https://files.invalid/expired.png", "https://files.invalid/1.png", "https://files.invalid/2.png"
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for n, followUp := range []doc{user("What is it?"), withParts(imagePart(messages, second))} {
			g.Intercept(nil)
			c := g.chatWithImages(messages, fmt.Sprint("expired", n), expired)
			rejections := g.rejectFile(messages, expired, rejection{status: 400, text: "Unable to download the file."})
			var failedCalls int
			for _, input := range []doc{withParts(imagePart(messages, first)), followUp, user("Go on.")} {
				res, failed := c.send(rejections, input)
				require.Equal(t, http.StatusOK, res.Status, res.Text)
				require.Contains(t, c.body(), first)
				failedCalls = failed
			}
			require.Zero(t, failedCalls, "the third turn remembers the expired file")
		}
	})
}

func TestFileThatIsAttachedAgainIsNoSuspect(t *testing.T) {
	const expired, good, next = "https://files.invalid/expired.png", "https://files.invalid/good.png", "https://files.invalid/next.png"
	withGateway(t, nil, func(t *testing.T, g *rig) {
		c := g.chatWithImages(messages, "again", expired, good)
		rejections := g.rejectFile(messages, expired, rejection{status: 400, text: "Unable to download the file."})
		for _, input := range []doc{withParts(imagePart(messages, next)), withParts(imagePart(messages, good)), user("Compare them.")} {
			res, _ := c.send(rejections, input)
			require.Equal(t, http.StatusOK, res.Status, res.Text)
		}
		require.Contains(t, c.body(), good)
		require.Contains(t, c.body(), next)
	})
}

// Claude limits the size of each image once a request has many, and names the one that is too large.
func TestOlderFilesMakeRoomForANewOneThatIsNamed(t *testing.T) {
	const old, large = "https://files.invalid/old.png", "https://files.invalid/large.png"
	withGateway(t, nil, func(t *testing.T, g *rig) {
		c := g.chatWithImages(messages, "many", old)
		rejections := g.reject(400, "messages.2.content.0.image: too large for many-image requests", containing(old))
		res, _ := c.send(rejections, withParts(imagePart(messages, large)))
		require.Equal(t, http.StatusOK, res.Status, res.Text)
		require.Equal(t, "1", res.Header.Get(filesLeftOut))
		require.Contains(t, c.body(), large)
	})
}

func TestErrorAboutAMediaTypeSparesOtherFiles(t *testing.T) {
	good, bad := pngOf(100, 300), base64.StdEncoding.EncodeToString([]byte("a photo of a phone"))
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for i, how := range []rejection{
			{status: 415, text: "The type image/heic is not accepted."},
			{status: 400, text: "The type IMAGE/HEIC is not accepted."},
			{status: 400, text: "Input should be 'image/png' or 'image/gif'."},
		} {
			for _, path := range []string{chat, messages, responses} {
				heic := imagePart(path, "data:image/heic;base64,"+bad)
				if path == messages {
					heic = doc{"type": "image", "source": doc{"type": "base64", "media_type": "image/heic", "data": bad}}
				}
				c := &chatClient{rig: g, path: path, id: fmt.Sprint("type-", i, "-", len(path)), mode: "append", model: "m"}
				failed := g.rejectFile(path, "nothing so far", how)
				for _, input := range []doc{withParts(inlineImage(path, good)), withParts(heic), withParts(inlinePDF(path, "JVBERi0xLjQ=")), user("Thanks.")} {
					res, _ := c.send(failed, input)
					require.Equal(t, 200, res.Status, res.Text)
				}
				failed = g.rejectFile(path, bad, how)
				for _, wantFailed := range []int{2, 0} {
					res, calls := c.send(failed, user("Go on."))
					require.Equal(t, 200, res.Status, "%s, %s: %s", path, how.text, res.Text)
					require.Equal(t, wantFailed, calls, "%s, %s", path, how.text)
					require.Equal(t, "1", res.Header.Get(filesLeftOut), "%s, %s", path, how.text)
					require.Contains(t, g.body(), good)
				}
			}
		}
	})
}

func TestErrorAboutAParameterIsNotRetried(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		c := &chatClient{rig: g, path: chat, id: "chat", mode: "append", model: "m"}
		calls := new(int)
		c.send(calls, withParts(inlineImage(chat, pngOf(100, 300))))
		c.send(calls, user("Thanks."))
		for failure, isFinal := range map[string]bool{
			`{"param":"temperature","code":"unsupported_value","message":"Only the default is supported."}`: true,
			`{"param":"max_tokens","code":"unsupported_parameter","message":"Use the newer one."}`:          true,
			`{"message":"top_k: Input should be a valid integer"}`:                                          true,
			"{\"message\":\"`temperature` is deprecated for this model.\"}":                                 true,
			`{"param":"max_tokens","message":"It leaves no room."}`:                                         false,
			`{"param":"messages","message":"temperature: is no field of a message"}`:                        false,
		} {
			g.Intercept(func(w http.ResponseWriter, _ *http.Request, _ []byte) bool {
				g.mu.Lock()
				defer g.mu.Unlock()
				*calls++
				w.WriteHeader(http.StatusBadRequest)
				fmt.Fprintf(w, `{"error":%s}`, failure)
				return true
			})
			res, failed := c.send(calls, user("Go on."))
			require.Equal(t, http.StatusBadRequest, res.Status, failure)
			require.Equal(t, isFinal, failed == 1, "%d calls after %s", failed, failure)
		}
	})
}
