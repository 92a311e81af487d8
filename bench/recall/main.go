// Command recall measures how much of the evidence for a question reaches the window, on public
// sets of long conversations. It runs against a server, and purges the contexts that it creates.
//
//	go run ./bench/recall BEAM/chats/100K/*/
//	go run ./bench/recall REALTALK/data/*.json
//	go run ./bench/recall locomo/data/locomo10.json
//	go run ./bench/recall -realmem -budget 100000 RealMemBench/dataset/[A-K]*.json RealMemBench/dataset/Liam*.json
//
// Each question is sent as the newest user message. A message counts as present if the window has
// it, or quotes it in full or in part.
//
// The result is the average over the questions that have evidence and are not adversarial. In
// REALTALK and LoCoMo each message starts with its speaker's name. -recall 0 measures without
// recall, and -hits 10 the first ten hits of a search for the question.
//
// RealMem has many conversations of one user, and is scored differently: see realmem.go.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"slices"

	"github.com/fastpaca/context-store/client"
)

// appendBatch is the number of messages in one append.
const appendBatch = 50

// score sums up the results of questions.
type score struct {
	questions int
	evidence  float64 // the sum of each question's share of evidence that was present
	complete  int     // questions with all their evidence
}

func main() {
	addr := flag.String("addr", "", "address of the server; default FASTPACA_ADDR, then localhost:4000")
	var window client.WindowOptions
	flag.Int64Var(&window.BudgetTokens, "budget", 4000, "budget_tokens of the window")
	flag.Int64Var(&window.RecallTokens, "recall", 2000, "recall_tokens of the window; 0 measures the newest messages alone")
	hits := flag.Int("hits", 0, "measure so many hits of a search instead of the window")
	realMem := flag.Bool("realmem", false, "the files are of RealMem")
	flag.Parse()

	store := &client.Client{Addr: *addr}
	if *realMem {
		if err := reportRealMem(context.Background(), store, flag.Args(), window); err != nil {
			log.Fatal(err)
		}
		return
	}
	var total score
	for _, path := range flag.Args() {
		conversations, err := load(path)
		if err != nil {
			log.Fatalf("%s: %v", path, err)
		}
		for _, c := range conversations {
			if err := measure(context.Background(), store, c, &window, *hits, &total); err != nil {
				log.Fatalf("%s: %v", path, err)
			}
		}
	}
	if total.questions == 0 {
		log.Fatal("no questions: name directories of BEAM, or files of REALTALK or LoCoMo")
	}
	n := float64(total.questions)
	fmt.Printf("%d questions: %.1f%% of the evidence, all of it for %.1f%%\n",
		total.questions, 100*total.evidence/n, 100*float64(total.complete)/n)
}

// measure stores a conversation, reads the window or so many hits for each of its questions, and
// adds them to total.
func measure(ctx context.Context, store *client.Client, c conversation, options *client.WindowOptions, hits int, total *score) (err error) {
	chat := store.Conversation("recall-" + rand.Text())
	if _, err := chat.Create(ctx, &client.Settings{Policy: client.Policy{Strategy: "budget"}}); err != nil {
		return err
	}
	defer func() {
		_, purgeErr := chat.Purge(ctx)
		err = errors.Join(err, purgeErr)
	}()
	for batch := range slices.Chunk(c.messages, appendBatch) {
		if _, err := chat.Append(ctx, batch, nil); err != nil {
			return err
		}
	}
	for _, q := range c.questions {
		if hits > 0 {
			found, err := store.Search(ctx, q.text, &client.SearchOptions{Context: chat.ID(), Limit: hits})
			if err != nil {
				return err
			}
			total.addHits(q, found.Hits)
			continue
		}
		asked, err := chat.Append(ctx, client.User(q.text), nil)
		if err != nil {
			return err
		}
		window, err := chat.Window(ctx, options)
		if err != nil {
			return err
		}
		total.add(q, window)
		if _, err := chat.RemoveMessage(ctx, client.Ref{Seq: asked.Seq}, nil); err != nil {
			return err
		}
	}
	return nil
}

// add scores the window for a question.
func (s *score) add(q question, window *client.Window) {
	present := map[int64]bool{}
	for _, m := range window.Messages {
		present[m.Seq] = true
	}
	for _, m := range window.Recalled {
		present[m.Seq] = true
	}
	s.count(q, present)
}

// addHits scores the hits of a search for a question.
func (s *score) addHits(q question, hits []client.SearchHit) {
	present := map[int64]bool{}
	for _, hit := range hits {
		present[hit.Seq] = true
	}
	s.count(q, present)
}

func (s *score) count(q question, present map[int64]bool) {
	found := 0
	for _, seq := range q.evidence {
		if present[seq] {
			found++
		}
	}
	s.questions++
	s.evidence += float64(found) / float64(len(q.evidence))
	if found == len(q.evidence) {
		s.complete++
	}
}
