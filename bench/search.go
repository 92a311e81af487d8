package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/bench/hist"
	"github.com/fastpaca/context-store/bench/report"
)

const (
	// searchChats conversations of searchMessages messages are 10 MB.
	searchChats    = 500
	searchMessages = 100
	searchHits     = 20
	// searchMs is what a search of them may take, in ms.
	searchMs = 150
)

// search: one user's idle conversations in a large store, on one node and three; a user with ten
// times as many; and the latency of appends beside searches.
func search(b *bench) error {
	b.stepOf(0.5, "one node")
	s, err := b.startOurs("")
	if err != nil {
		return err
	}
	others := b.pickInt(100_000, 10_000)
	if err := b.fillUsers(s, others, map[string]int{"small": searchChats, "large": 10 * searchChats}); err != nil {
		return err
	}
	s.Kill()
	if s, err = b.startOurs(s.data, parkSoon); err != nil {
		return err
	}
	if err := b.awaitParked(s, others+11*searchChats); err != nil {
		return err
	}
	of := fmt.Sprintf("search of 10 MB among %s contexts, p50", report.Number(float64(others), ""))
	small, err := b.medianSearch(s, "small", 21)
	if err != nil {
		return err
	}
	b.claimAtScale("search.p50", of+", one node", []float64{small}, "ms", atMost(searchMs))
	large, err := b.medianSearch(s, "large", 5)
	if err != nil {
		return err
	}
	b.rep.Fact("search.tenfold", "search of 100 MB, of the time for 10 MB", large/small, "x")
	if err := b.appendsBesideSearches(s); err != nil {
		return err
	}
	b.stop(s)

	b.stepOf(0.5, "three nodes")
	if s, err = b.startCluster(b.share(), parkSoon); err != nil {
		return err
	}
	if err := b.fillUsers(s, others, map[string]int{"small": searchChats}); err != nil {
		return err
	}
	for _, node := range append([]*server{s}, s.rest...) {
		if err := b.awaitParked(node, others+searchChats); err != nil {
			return err
		}
	}
	if small, err = b.medianSearch(s, "small", 21); err == nil {
		b.claimAtScale("search.cluster.p50", of+", three nodes", []float64{small}, "ms", atMost(searchMs))
	}
	return err
}

// fillUsers stores so many empty contexts of other users, and for each user so many conversations.
func (b *bench) fillUsers(s *server, others int, users map[string]int) error {
	if err := b.putEach(s, "other", others, func(i int) string { return fmt.Sprintf(`{"metadata":{"user":"u%d"}}`, i/50) }); err != nil {
		return err
	}
	for user, chats := range users {
		if err := b.putContexts(s, user, chats, `{"metadata":{"user":"`+user+`"}}`); err != nil {
			return err
		}
		if err := b.fill(s, user, chats, searchMessages, 1, 8); err != nil {
			return err
		}
	}
	return nil
}

// searchAll searches all conversations of a user, over as many requests as that takes.
func (b *bench) searchAll(s *server, user string) error {
	for cursor := ""; ; {
		body, err := b.call(s, http.MethodGet, "/v1/search?q=order+of+the+island+boat&metadata[user]="+user+"&cursor="+cursor, nil, http.StatusOK)
		if err != nil {
			return err
		}
		var result struct {
			Hits []json.RawMessage
			Next string `json:"next_cursor"`
		}
		if err := json.Unmarshal(body, &result); err != nil || cursor == "" && len(result.Hits) != searchHits {
			return fmt.Errorf("want %d hits, got %.200s", searchHits, body)
		}
		if cursor = result.Next; cursor == "" {
			return nil
		}
	}
}

// medianSearch returns the median time of n searches, in ms.
func (b *bench) medianSearch(s *server, user string, n int) (float64, error) {
	var took []float64
	for range n {
		began := time.Now()
		if err := b.searchAll(s, user); err != nil {
			return 0, err
		}
		took = append(took, time.Since(began).Seconds()*1e3)
	}
	return hist.Median(took), nil
}

// appendsBesideSearches compares the p99 of one client's appends with and without a client that
// searches without a pause.
func (b *bench) appendsBesideSearches(s *server) error {
	var took [2]hist.H
	w := newWriter(1)
	for round := range 6 {
		var (
			stop     atomic.Bool
			searcher sync.WaitGroup
			failed   error
			err      error
		)
		searcher.Go(func() {
			for round%2 == 1 && !stop.Load() && failed == nil {
				failed = b.searchAll(s, "small")
			}
		})
		for i := 0; i < 1000 && err == nil; i++ {
			message := append(w.message([]byte(`{"message":`)), '}')
			began := time.Now()
			_, err = b.call(s, http.MethodPost, messagesPath(contextID("other", 0)), message, http.StatusCreated)
			took[round%2].Record(time.Since(began))
		}
		stop.Store(true)
		if searcher.Wait(); err != nil || failed != nil {
			return errors.Join(err, failed)
		}
	}
	b.claim("search.appends", "append p99 beside searches, of the usual",
		[]float64{float64(took[1].Quantile(0.99)) / float64(took[0].Quantile(0.99))}, "x", atMost(2))
	return nil
}
