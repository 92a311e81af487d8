// Command scale measures one node that stores millions of small chats. It needs Linux, and about
// 3 GB of disk for a million chats with their backup.
//
//	go run ./bench/scale -dir bench/out/scale -chats 10000000 fill turns backup
//
// Each step starts a node on the same directory, and prints its rows of a Markdown table:
//
//   - fill creates the chats.
//   - turns serves store turns in random chats while the oldest chats expire. It then kills the node,
//     starts it again, and checks that each turn is there and each expired chat is gone.
//   - backup takes a first backup, and deletes it.
//   - idle reads the windows of chats that nothing has touched since the start.
//   - purge purges the oldest chat, and waits until its receipt is done.
//
// FASTPACA_BIN names a server to use instead of building one. To measure an upgrade, run all steps
// with the older release, and then all but fill with the newer one.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/fastpaca/context-store/bench/report"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// bench is the settings of one run, and the place for its results.
type bench struct {
	binary, dir           string
	chats, rate, expiries int
	duration              time.Duration
	out                   io.Writer
}

var steps = map[string]func(*bench) error{
	"fill":   (*bench).fill,
	"turns":  (*bench).turns,
	"backup": (*bench).backup,
	"idle":   (*bench).idle,
	"purge":  (*bench).purge,
}

func main() {
	b := &bench{out: os.Stdout}
	flag.StringVar(&b.dir, "dir", "", "directory for the store, which is kept")
	flag.IntVar(&b.chats, "chats", 1_000_000, "chats that fill creates, or has created")
	flag.IntVar(&b.rate, "rate", 100, "turns per second")
	flag.IntVar(&b.expiries, "expiries", 6, "expiries per second")
	flag.DurationVar(&b.duration, "duration", 10*time.Minute, "length of the step turns")
	flag.Parse()
	if err := b.run(flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func (b *bench) run(names []string) (err error) {
	if b.dir == "" || len(names) == 0 {
		return errors.New("name a directory and the steps, as in: -dir bench/out/scale fill turns backup")
	}
	if b.chats < 2 || b.rate < 1 || b.expiries < 1 || b.duration < time.Second {
		return errors.New("-chats must be at least 2, -rate and -expiries 1, and -duration 1s")
	}
	for _, name := range names {
		if steps[name] == nil {
			return fmt.Errorf("unknown step %q; use fill, turns, backup, idle or purge", name)
		}
	}
	if err := os.MkdirAll(b.dir, 0o700); err != nil {
		return err
	}
	if b.binary, err = proc.Binary(b.dir); err != nil {
		return err
	}
	fmt.Fprint(b.out, report.Markdown([]string{fmt.Sprint(b.chats, " chats"), "result"}, nil))
	for _, name := range names {
		if err := steps[name](b); err != nil {
			return fmt.Errorf("%s: %w (the log is in %s)", name, err, b.dir)
		}
	}
	return nil
}

func (b *bench) print(name string, value float64) {
	fmt.Fprint(b.out, report.MarkdownRow([]string{name, fmt.Sprintf("%.1f", value)}))
}

func megabytes(bytes int64) float64 { return float64(bytes) / 1e6 }
