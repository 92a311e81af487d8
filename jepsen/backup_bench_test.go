package jepsen

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/stretchr/testify/require"
)

var conversations = flag.Int("conversations", 10_000, "of 60 messages (60 KB) each, for BenchmarkBackup")

// BenchmarkBackup prints the cost of a full backup, an incremental one and a restore, and the
// latency of appends beside a backup. Run it with -benchtime=1x.
func BenchmarkBackup(b *testing.B) {
	bin, err := build()
	require.NoError(b, err)
	dir := b.TempDir()
	server, err := proc.Server{Bin: bin, Dir: filepath.Join(dir, "data"), Env: []string{"FASTPACA_PARK_AFTER_MS=5000"}}.Serve()
	require.NoError(b, err)
	defer server.Kill()
	url := "http://" + server.Addr.String()

	random := rand.New(rand.NewPCG(1, 1))
	words, zipf := make([]string, 20_000), rand.NewZipf(random, 1.1, 2, 19_999)
	for i := range words {
		words[i] = fmt.Sprintf("%x", random.Uint64())[:2+random.IntN(7)]
	}
	pool := make([]string, 5000)
	for i := range pool {
		var text strings.Builder
		for text.Len() < 900 {
			text.WriteString(words[zipf.Uint64()] + " ")
		}
		pool[i] = `{"role":"user","token_count":200,"parts":[{"type":"text","text":"` + text.String() + `"}]}`
	}
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	add := func(id string, count int) {
		at := rand.IntN(len(pool) - count)
		body := `{"messages":[` + strings.Join(pool[at:at+count], ",") + `]}`
		resp, err := client.Post(url+"/v1/contexts/"+id+"/messages?create=true", "application/json", strings.NewReader(body))
		if err == nil {
			_, _ = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
		if err != nil || resp.StatusCode != http.StatusCreated {
			b.Error("an append failed:", err, resp)
		}
	}
	var fill sync.WaitGroup
	for w := range 16 {
		fill.Go(func() {
			for i := w; i < *conversations && !b.Failed(); i += 16 {
				add(fmt.Sprint("c", i), 60)
			}
		})
	}
	fill.Wait()

	run := func(args ...string) {
		cmd, began := exec.Command(bin, args...), time.Now()
		before, _ := proc.CPU(server.PID())
		out, err := cmd.CombinedOutput()
		require.NoError(b, err, "%s", out)
		after, _ := proc.CPU(server.PID())
		fmt.Printf("%s%s took %v, %v of CPU and %v of the server's; max RSS %d\n\n", out, args[0], time.Since(began),
			cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), after-before, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)
	}
	// p99 returns that of one client's appends while f runs.
	p99 := func(f func()) float64 {
		var took []time.Duration
		var appends sync.WaitGroup
		ctx, stop := context.WithCancel(context.Background())
		appends.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(2 * time.Millisecond) {
				began := time.Now()
				add("probe", 1)
				took = append(took, time.Since(began))
			}
		})
		f()
		stop()
		appends.Wait()
		slices.Sort(took)
		return took[len(took)*99/100].Seconds()
	}
	quiet := func() { time.Sleep(10 * time.Second) }
	quiet() // snapshots and parking settle
	dest := filepath.Join(dir, "backups")
	usual := p99(quiet)
	during := p99(func() { run("backup", dest, "--addr", url) })
	usual = (usual + p99(quiet)) / 2
	fmt.Printf("append p99: %.1f ms usually, %.1f ms during the backup\n", 1000*usual, 1000*during)
	b.ReportMetric(during/usual, "p99-ratio")
	run("backup", dest, "--addr", url) // takes the probe's messages
	for i := 0; i < *conversations; i += 100 {
		add(fmt.Sprint("c", i), 2)
	}
	run("backup", dest, "--addr", url)
	run("restore", dest, "--raft-data-dir", filepath.Join(dir, "restored"))
}
