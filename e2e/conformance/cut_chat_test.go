package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
)

const cutChatTurns = 7

// cutChat makes p a chat in which each request takes a tool call and a long reply. The window soon
// has room for the old questions, but not for their replies.
func cutChat(p plot, question func(turn int) string) *plot {
	p.Ours, p.Budget = true, tightBudget
	var replies []scriptedReply
	for n := range cutChatTurns {
		p.Turns = append(p.Turns, plotTurn{Question: question(n), Approves: true})
		call := scriptedCall{"refund", 100}
		if n == cutChatTurns-2 && !p.Bare {
			call.tool = "deploy" // the run is resumed after an approval
		}
		replies = append(replies, scriptedReply{calls: []scriptedCall{call}, isSilent: true}, scriptedReply{words: 600})
	}
	p.model = newScriptedModel(replies)
	return &p
}

// numberedQuestion has a secret only in the first one, so a filter must see that one to redact it.
func numberedQuestion(turn int) string {
	if turn == 0 {
		return "Refund order 0, in secret."
	}
	return fmt.Sprintf("Refund order %d.", turn)
}

func repeatedQuestion(int) string { return "Refund order 0." }

var spoken = regexp.MustCompile(`Refund order|Reply \d+|` + regexp.QuoteMeta(message.ReplyOmitted))

// dialogueOf returns a letter for each question (Q), final reply (R) and note for a reply (n).
func dialogueOf(json []byte) string {
	var letters strings.Builder
	for _, words := range spoken.FindAllString(string(json), -1) {
		switch words {
		case "Refund order":
			letters.WriteByte('Q')
		case message.ReplyOmitted:
			letters.WriteByte('n')
		default:
			letters.WriteByte('R')
		}
	}
	return letters.String()
}

// The dialogues that a model may get at the end of a cut chat.
const (
	// Single hooks add no notes, so only the pinned first question stays without its reply.
	wholeExchanges = `^Q(QR){1,3}Q$`
	withNotes      = `^(Qn){3,}(QR)+Q$`
)

// checkCutChat checks the dialogue in the requests of the last two turns.
func checkCutChat(t *testing.T, p *plot, want string) {
	t.Helper()
	require.Len(t, p.model.requests, 2*cutChatTurns)
	for n := 2 * (cutChatTurns - 2); n < 2*cutChatTurns; n++ {
		request := encode(p.model.requests[n])
		dialogue := dialogueOf(request)
		require.Regexp(t, want, dialogue, "call %d", n)
		if want == withNotes {
			require.Equal(t, n/2+1, strings.Count(dialogue, "Q"), "call %d has each question once", n)
		}
		if p.Redacts {
			require.False(t, strings.Contains(string(request), "in secret"), "call %d has bypassed the application's filter", n)
		}
	}
}

// TestCutChat checks that a question whose reply was cut reaches the model with its note, or not at all.
func TestCutChat(t *testing.T) {
	forEachDriver(t, func(t *testing.T, d plotDriver, dir, storeURL string) {
		plots := []*plot{cutChat(plot{}, numberedQuestion)}
		if !strings.HasPrefix(d.name, "AI SDK") {
			plots = append(plots, cutChat(plot{Bare: true}, numberedQuestion), cutChat(plot{Redacts: true, Early: true}, numberedQuestion))
		}
		isAgents := strings.HasPrefix(d.name, "Agents")
		if isAgents { // their runners know items by content
			plots = append(plots, cutChat(plot{Redacts: true, Streams: true}, numberedQuestion),
				cutChat(plot{Streams: true}, repeatedQuestion), cutChat(plot{Redacts: true}, repeatedQuestion))
		}
		d.play(t, dir, storeURL, plots)
		for i, p := range plots {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				want := withNotes
				if p.Bare {
					want = wholeExchanges
				}
				checkCutChat(t, p, want)
				if isAgents {
					log, err := send("GET", storeURL+"/v1/contexts/"+p.Chat+"/messages?limit=1000", "")
					require.NoError(t, err)
					require.Equal(t, strings.Repeat("QR", cutChatTurns), dialogueOf(log), "the stored chat")
				}
			})
		}
	})
}

// installRelease returns a directory below dir with the drivers, and both clients of a commit. The
// repository must have its history.
func installRelease(t *testing.T, dir, commit string) string {
	t.Helper()
	release := filepath.Join(dir, t.Name()+"-"+commit)
	require.NoError(t, os.RemoveAll(release))
	for _, drivers := range []string{"ai", "differential"} {
		require.NoError(t, os.CopyFS(filepath.Join(release, drivers), os.DirFS(drivers)))
	}
	// Go files would stay below bin/, where a later `go test ./...` finds them.
	run(t, "../..", "git", "archive", "--output", filepath.Join(release, "sdk.tar"), commit, "sdk", ":!*.go")
	run(t, release, "tar", "-xf", "sdk.tar")
	source := filepath.Join(release, "sdk/typescript")
	node(t, dir, nil, "node_modules/typescript7/bin/tsc", "--project", source, "--noCheck", "--noResolve",
		"--noEmit", "false", "--rootDir", filepath.Join(source, "src"), "--outDir", filepath.Join(source, "dist"))
	require.NoError(t, os.MkdirAll(filepath.Join(release, "node_modules/@fastpaca"), 0o755))
	require.NoError(t, os.Rename(source, filepath.Join(release, "node_modules/@fastpaca/fastpaca")))
	return release
}
