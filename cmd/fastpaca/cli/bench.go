package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/urfave/cli/v3"
)

const (
	benchClientsMax = 256
	benchTimeMax    = 10 * time.Minute
	benchTextMax    = 1 << 20
	samplesMax      = 1 << 16 // latencies that each client keeps; of more, every second goes
	cleanUpTime     = 30 * time.Second
	readEvery       = 4 // appends to a read of the window
)

// load says what bench does.
type load struct {
	clients int
	time    time.Duration
	size    int
	force   bool
}

func benchCommand() *cli.Command {
	l := &load{}
	return &cli.Command{
		Name: "bench", Usage: "benchmark appends and window reads",
		Description: "It creates its own conversations and purges them afterwards. It refuses to run on a store that has conversations unless you add --force.",
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "clients", Destination: &l.clients, Value: 8, Usage: "`COUNT` of concurrent conversations"},
			&cli.DurationFlag{Name: "time", Destination: &l.time, Value: 5 * time.Second, Usage: "`TIME` to run"},
			&cli.IntFlag{Name: "size", Destination: &l.size, Value: 200, Usage: "`BYTES` of text in a message"},
			&cli.BoolFlag{Name: "force", Destination: &l.force, Usage: "run even if the store has conversations"},
		},
		Action: action(func(ctx context.Context, c *call) error {
			switch {
			case l.clients < 1 || l.clients > benchClientsMax:
				return cmdline.Usagef("--clients must be from 1 to %d", benchClientsMax)
			case l.time <= 0 || l.time > benchTimeMax:
				return cmdline.Usagef("--time must be above 0 and at most %v", benchTimeMax)
			case l.size < 1 || l.size > benchTextMax:
				return cmdline.Usagef("--size must be from 1 to %d", benchTextMax)
			}
			return c.bench(ctx, l)
		}),
	}
}

func (c *call) bench(ctx context.Context, l *load) error {
	if !l.force {
		for _, err := range c.client.Conversations(ctx, &client.ListOptions{PageSize: 1}) {
			if err != nil {
				return err
			}
			return errors.New("this store has conversations, which the load would slow down; use an empty one, or add --force")
		}
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = l.clients
	store := &client.Client{
		Addr: c.client.Addr, Key: c.client.Key, NoRetry: c.client.NoRetry, Timeout: c.client.Timeout,
		HTTPClient: &http.Client{Transport: transport},
	}
	prefix := "bench-" + strings.ToLower(rand.Text()[:8]) + "-"
	chats := make([]*client.Conversation, l.clients)
	for i := range chats {
		chats[i] = store.Conversation(fmt.Sprintf("%s%d", prefix, i))
	}
	defer purge(c, chats)
	for _, chat := range chats {
		if _, err := chat.Create(ctx, nil); err != nil {
			return err
		}
	}
	return c.measure(ctx, l, chats)
}

// purge removes the conversations of a benchmark, also after Ctrl-C.
func purge(c *call, chats []*client.Conversation) {
	ctx, cancel := context.WithTimeout(context.Background(), cleanUpTime)
	defer cancel()
	for _, chat := range chats {
		if _, err := chat.Purge(ctx); err != nil && !errors.Is(err, client.ErrNotFound) {
			fmt.Fprintf(c.errs, "fastpaca bench: %s could not be purged: %s\n", chat.ID(), line(err.Error()))
		}
	}
}

func (c *call) measure(ctx context.Context, l *load, chats []*client.Conversation) error {
	message := client.User(strings.Repeat("word ", l.size/5+1)[:l.size])
	begin := time.Now()
	timed, cancel := context.WithDeadline(ctx, begin.Add(l.time))
	defer cancel()
	all := make([]struct {
		appends, reads latencies
		err            error
	}, len(chats))
	var wait sync.WaitGroup
	for i, chat := range chats {
		wait.Go(func() {
			mine := &all[i]
			for n := 1; mine.err == nil && timed.Err() == nil; n++ {
				mine.err = mine.appends.time(func() error { _, err := chat.Append(ctx, message, nil); return err })
				if n%readEvery == 0 && mine.err == nil {
					mine.err = mine.reads.time(func() error { _, err := chat.Window(ctx, nil); return err })
				}
			}
		})
	}
	wait.Wait()
	took := time.Since(begin)
	var appends, reads latencies
	for i := range all {
		if err := all[i].err; err != nil {
			return err
		}
		appends.add(&all[i].appends)
		reads.add(&all[i].reads)
	}
	if c.json {
		return c.printJSON(map[string]any{"seconds": took.Seconds(), "appends": appends.summary(took), "windows": reads.summary(took)})
	}
	fmt.Fprintf(c.out, "%d clients, %.1f s, messages of %d bytes; latencies in milliseconds\n\n", l.clients, took.Seconds(), l.size)
	fmt.Fprintf(c.out, "%-8s  %8s  %8s  %7s  %7s  %7s  %7s\n", "", "COUNT", "A SECOND", "MEDIAN", "P95", "P99", "MAX")
	for _, row := range []struct {
		name string
		of   *latencies
	}{{"appends", &appends}, {"windows", &reads}} {
		s := row.of.summary(took)
		fmt.Fprintf(c.out, "%-8s  %8d  %8.0f  %7.2f  %7.2f  %7.2f  %7.2f\n", row.name, s.Count, s.PerSecond, s.Median, s.P95, s.P99, s.Max)
	}
	return nil
}

// latencies has times of calls. When there are many, it keeps an even sample.
type latencies struct {
	count   int
	every   int // of the calls one is kept
	longest time.Duration
	samples []time.Duration
}

func (l *latencies) time(do func() error) error {
	begin := time.Now()
	if err := do(); err != nil {
		return err
	}
	took := time.Since(begin)
	l.longest, l.every = max(l.longest, took), max(l.every, 1)
	if l.count++; l.count%l.every == 0 {
		l.samples = append(l.samples, took)
	}
	if len(l.samples) == samplesMax {
		for i := range samplesMax / 2 {
			l.samples[i] = l.samples[2*i+1]
		}
		l.samples, l.every = l.samples[:samplesMax/2], 2*l.every
	}
	return nil
}

// add joins two samples.
func (l *latencies) add(other *latencies) {
	l.count += other.count
	l.longest = max(l.longest, other.longest)
	l.samples = append(l.samples, other.samples...)
}

// summary has a sample in figures; latencies are in milliseconds.
type summary struct {
	Count     int     `json:"count"`
	PerSecond float64 `json:"per_second"`
	Median    float64 `json:"median_ms"`
	P95       float64 `json:"p95_ms"`
	P99       float64 `json:"p99_ms"`
	Max       float64 `json:"max_ms"`
}

func (l *latencies) summary(took time.Duration) summary {
	slices.Sort(l.samples)
	at := func(share float64) float64 {
		if len(l.samples) == 0 {
			return 0
		}
		return milliseconds(l.samples[int(share*float64(len(l.samples)-1))])
	}
	return summary{l.count, float64(l.count) / took.Seconds(), at(0.5), at(0.95), at(0.99), milliseconds(l.longest)}
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
