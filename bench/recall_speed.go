package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/bench/hist"
	"github.com/fastpaca/context-store/bench/peers"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// recallScenario runs only where -only names it, because it needs Postgres. The command in
// bench/recall measures the quality of recall.
var recallScenario = scenario{
	"recall", "CPU of a recall turn and of a search over a user's idle chats, beside Postgres; only with -only recall", 70, 50, recallSpeed,
}

const (
	// recallHits is about how many messages a quotation has at most.
	recallHits = 50
	// searchHits is the size of a page of results.
	searchHits = 20
	// settlingTurns of each user come between the second and the later ones, since a large scope gets
	// its digests over several turns.
	settlingTurns = 3
)

// keyword matches words that are longer than the common stop words of Postgres, such as "through".
var keyword = regexp.MustCompile(` [a-z]{8,} `)

// recallBench is the scenario for one size of a user's chats.
type recallBench struct {
	*turnBench
	users    int
	measured int // later turns, and searches
	turns    int // so far
}

// recallSpeed measures users who open a new chat, while their others are on disk only.
func recallSpeed(b *bench) error {
	a, err := newReadingAgent()
	if err != nil {
		return err
	}
	table := [][]string{
		{"a user's first recall turn"}, {"the second"}, {"later ones"}, {"a search for two words, after those"},
		{"Postgres: the query of a recall turn"}, {"Postgres: that search"},
	}
	head := []string{"a user's chats"}
	for _, size := range []struct{ megabytes, users int }{{1, 10}, {10, 2}} {
		b.stepOf(0.5, "%d MB", size.megabytes)
		turns := &turnBench{bench: b, agent: a, tokens: nodesTokens * size.megabytes, conversations: size.users * chatsPerUser}
		t := &recallBench{turnBench: turns, users: size.users, measured: b.pickInt(20, 5) * size.users}
		ours, err := t.measureOurs()
		if err != nil {
			return err
		}
		theirs, err := t.measurePostgres()
		if err != nil {
			return err
		}
		head = append(head, fmt.Sprint(size.megabytes, " MB"))
		for i, cell := range append(ours, theirs...) {
			table[i] = append(table[i], cell)
		}
	}
	b.rep.Table(fmt.Sprintf("Recall and search over %d idle chats: mean server CPU and, in parentheses, median latency, in ms", chatsPerUser), head...)
	for _, row := range table {
		b.rep.Row(row...)
	}
	return nil
}

// newReadingAgent returns an agent whose prose is from a book, since the cost of a search depends on
// how words are distributed. Each question has at least two keywords.
func newReadingAgent() (*agent, error) {
	a, err := newAgent()
	if err != nil {
		return nil, err
	}
	book, err := os.ReadFile(filepath.Join(goroot(), "src", "testdata", "Isaac.Newton-Opticks.txt"))
	if err != nil {
		return nil, err
	}
	rng := rand.New(rand.NewPCG(1, 2))
	a.replies = excerptsOf(string(book), rng, agentTexts, 1000)
	a.questions = slices.DeleteFunc(excerptsOf(string(book), rng, agentTexts, 100), func(text string) bool {
		return len(keyword.FindAllString(text, 2)) < 2
	})
	return a, nil
}

// user returns the user of request number i.
func (t *recallBench) user(i int) string { return userOf(i % t.users * chatsPerUser) }

// keywords returns two words from one of that user's chats.
func (t *recallBench) keywords(i int) string {
	question := t.agent.step(i%t.users*chatsPerUser+i/t.users%chatsPerUser, 0)[0]
	return string(bytes.Join(keyword.FindAll(question, 2), nil))
}

func (t *recallBench) measureOurs() (cells []string, _ error) {
	defer t.stopAll()
	filled, err := t.filled(func() (*server, error) { return t.startOurs("", "FASTPACA_PARK_AFTER_MS=3000") })
	if err != nil {
		return nil, err
	}
	s := filled.server
	if err := t.awaitIdle(s); err != nil {
		return nil, err
	}
	settings := func(i int) string {
		return fmt.Sprintf(`{"token_budget":%d,"policy":"budget","metadata":{"user":%q}}`, wholeTokens, t.user(i))
	}
	if err := t.putEach(s, "new", t.users, settings); err != nil {
		return nil, err
	}
	turn := func(i int) error {
		id := contextID("new", i%t.users)
		t.turns++
		if err := t.recallTurn(s, id, t.agent.questions[t.turns]); err != nil {
			return err
		}
		reply := fmt.Appendf(nil, `{"message":{"role":"assistant","content":%s}}`, t.agent.replies[t.turns])
		_, err := t.call(s, http.MethodPost, messagesPath(id), reply, http.StatusCreated)
		return err
	}
	search := func(i int) error {
		path := fmt.Sprintf("/v1/search?metadata[user]=%s&limit=%d&q=%s", t.user(i), searchHits, url.QueryEscape(t.keywords(i)))
		page, err := t.call(s, http.MethodGet, path, nil, http.StatusOK)
		if err == nil && (!bytes.Contains(page, []byte(`"seq":`)) || bytes.Contains(page, []byte(`"partial":true`))) {
			err = fmt.Errorf("%s is empty or partial", path)
		}
		return err
	}
	for _, phase := range []struct {
		request func(int) error
		count   int
		shown   bool
	}{{turn, t.users, true}, {turn, t.users, true}, {turn, settlingTurns * t.users, false}, {turn, t.measured, true}, {search, t.measured, true}} {
		cell, err := costOf(s.cpu, phase.count, phase.request)
		if err != nil {
			return nil, err
		}
		if phase.shown {
			cells = append(cells, cell)
		}
	}
	if t.opt.perf != "" {
		return cells, nil // PERF.md has only the table
	}
	return cells, t.appendsBeside(s, search)
}

// appendsBeside compares the p99 of one client's appends with and without a client that searches
// without a pause.
func (t *recallBench) appendsBeside(s *server, search func(i int) error) error {
	const rounds, appendsOfARound = 3, 1000
	w := newWriter(1)
	path := messagesPath("unsearched") + "?create=true"
	appendAll := func(took *hist.H) error {
		for range appendsOfARound {
			message := append(w.message([]byte(`{"message":`)), '}')
			began := time.Now()
			if _, err := t.call(s, http.MethodPost, path, message, http.StatusCreated); err != nil {
				return err
			}
			took.Record(time.Since(began))
		}
		return nil
	}
	var alone, beside hist.H
	for range rounds {
		if err := appendAll(&alone); err != nil {
			return err
		}
		var done atomic.Bool
		var searcher errgroup.Group
		searcher.Go(func() error {
			for i := 0; !done.Load(); i++ {
				if err := search(i % t.measured); err != nil {
					return err
				}
			}
			return nil
		})
		err := appendAll(&beside)
		done.Store(true)
		if err := errors.Join(err, searcher.Wait()); err != nil {
			return err
		}
	}
	megabytes := t.tokens / nodesTokens
	what := fmt.Sprintf("append p99 beside searches of %d MB, of the usual", megabytes)
	ratio := float64(beside.Quantile(0.99)) / float64(alone.Quantile(0.99))
	t.claim(fmt.Sprint("recall.appends.", megabytes), what, []float64{ratio}, "x", atMost(2))
	return nil
}

// recallTurn appends a question, which is a JSON string, and gets a window that quotes other chats of the user.
func (b *bench) recallTurn(s *server, id, question string) error {
	const query = "?window=true&format=" + storedFormat + "&recall_tokens=2000&recall_scope=user"
	body := fmt.Appendf(nil, `{"message":{"role":"user","content":%s}}`, question)
	window, err := b.call(s, http.MethodPost, messagesPath(id)+query, body, http.StatusCreated)
	if err == nil && !bytes.Contains(window, []byte(", another conversation]")) {
		err = fmt.Errorf("the window of %s quotes no other chat", id)
	}
	return err
}

// measurePostgres measures only the query. It stores no question, and builds no window.
func (t *recallBench) measurePostgres() ([]string, error) {
	var rows [][]any
	for c := range t.conversations {
		messages, _ := t.agent.history(c, t.tokens)
		for _, m := range messages {
			rows = append(rows, []any{userOf(c), jsonscan.String(jsonscan.Lookup(m, "content"))})
		}
	}
	pg, err := testserver.StartPostgres()
	if err != nil {
		return nil, err
	}
	defer pg.Stop()
	index, err := peers.NewFullText(t.ctx, pg.URL("postgres"), rows)
	if err != nil {
		return nil, err
	}
	defer index.Close()
	cpu := func() (time.Duration, error) { return proc.CPU(index.PID()) }
	recall, err := costOf(cpu, t.measured, func(i int) error {
		// Our query has the question, and up to 32 words of the exchange before it. Another question
		// stands for those, and has fewer.
		query := jsonscan.String([]byte(t.agent.questions[i])) + " " + jsonscan.String([]byte(t.agent.questions[i+1]))
		return index.Find(t.ctx, t.user(i), query, recallHits)
	})
	if err != nil {
		return nil, err
	}
	search, err := costOf(cpu, t.measured, func(i int) error { return index.Find(t.ctx, t.user(i), t.keywords(i), searchHits) })
	return []string{recall, search}, err
}
