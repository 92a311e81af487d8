package jepsen

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

// feedReader follows GET /v1/events as a browser's EventSource does: after a cut it goes on behind
// the last id, on the next node.
type feedReader struct {
	c        *cluster
	query    string
	turn     int
	id       string
	versions map[string]uint64 // by context
	cuts     int
	synced   atomic.Int64 // number of synced events
}

// read follows one connection until it ends.
func (f *feedReader) read(stop <-chan struct{}) error {
	n := f.c.nodes[f.turn%len(f.c.nodes)]
	f.turn++
	req, err := http.NewRequest("GET", n.url("/v1/events?"+f.query), nil)
	if err != nil {
		return err
	}
	req.Header.Set("Last-Event-ID", f.id)
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		time.Sleep(20 * time.Millisecond)
		return nil // the node is down
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		time.Sleep(20 * time.Millisecond)
		return nil
	}
	done := make(chan struct{})
	defer close(done)
	go func() {
		select {
		case <-stop:
			resp.Body.Close()
		case <-done:
		}
	}()
	var data, id string
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), ": ")
		switch {
		case name == "data":
			data = value
		case name == "id":
			id = value
		case name == "" && data != "":
			if err := f.take(data); err != nil {
				return err
			}
			if id != "" {
				f.id = id
			}
			data, id = "", ""
		}
	}
	f.cuts++
	return nil
}

func (f *feedReader) take(data string) error {
	var e struct {
		Type, ID string
		Context  struct {
			ID      string
			Version uint64
		}
	}
	if err := json.Unmarshal([]byte(data), &e); err != nil {
		return err
	}
	switch e.Type {
	case "created", "changed", "deleted":
		f.versions[e.Context.ID] = max(f.versions[e.Context.ID], e.Context.Version)
	case "synced":
		f.synced.Add(1)
	case "reset":
		return errors.New("a feed was reset, though nothing was purged")
	default:
		return fmt.Errorf("unexpected event %s", data)
	}
	return nil
}

// TestFeedAndKill: nodes die by kill -9 while clients write. A feed that goes from node to node has
// the newest version of every context at the end.
func TestFeedAndKill(t *testing.T) {
	suite.Need(t, suite.E2E)
	c := newCluster(t, 3)
	c.start()
	ws := c.writers("f", 24)
	f := &feedReader{c: c, id: "0", versions: map[string]uint64{}}
	stop, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		for {
			select {
			case <-stop:
				ended <- nil
				return
			default:
			}
			if err := f.read(stop); err != nil {
				ended <- err
				return
			}
		}
	}()
	halt := make(chan struct{})
	wg := c.load(ws, halt)
	for round := range rounds(2) {
		time.Sleep(500 * time.Millisecond)
		victim := c.nodes[round%3]
		victim.proc.Kill()
		time.Sleep(time.Second)
		victim.spawn()
		c.ready(victim)
	}
	close(halt)
	wg.Wait()
	c.closeIdle()

	// Another connection begins where the feed is, and ends when it has all that was written.
	close(stop)
	require.NoError(t, <-ended)
	require.Positive(t, f.cuts)
	again, before := make(chan struct{}), f.synced.Load()
	go func() {
		for f.synced.Load() == before {
			time.Sleep(10 * time.Millisecond)
		}
		close(again)
	}()
	for f.synced.Load() == before {
		require.NoError(t, f.read(again))
	}
	var page struct {
		Contexts []struct {
			ID      string
			Version uint64
		}
	}
	c.nodes[0].must(http.StatusOK, "GET", "/v1/contexts?order=id&limit=1000", nil, &page)
	want := map[string]uint64{}
	for _, x := range page.Contexts {
		want[x.ID] = x.Version
	}
	require.Len(t, want, len(ws))
	t.Logf("%d cuts, last id of %d bytes", f.cuts, len(f.id))
	require.True(t, maps.Equal(want, f.versions), "the list has %v, the feed told %v", want, f.versions)
}
