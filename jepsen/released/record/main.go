// Command record makes the fixtures of one released version: it builds the server of a commit,
// fills data directories with it, and writes down its answers. README.md of the directory above
// says how to use it.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/jepsen/released"
	"github.com/fastpaca/context-store/shard/state"
)

// Files of requests, from the root of the repository, for every version that is recorded.
const (
	// requests of clients to servers with various settings.
	requests = "jepsen/released/testdata/requests.json"
	writes   = "jepsen/released/testdata/store.json" // that fill a data directory
)

func main() {
	commit := flag.String("commit", "", "commit whose server is recorded")
	out := flag.String("out", "", "directory to write, below jepsen/released/testdata")
	archives := flag.Bool("archives", false, "record archives, too: when their format is new")
	own := flag.Bool("own", false, "record only data, as a release does for itself")
	flag.Parse()
	if *commit == "" || *out == "" {
		flag.Usage()
		os.Exit(2)
	}
	if err := run(*commit, *out, *archives, *own); err != nil {
		fmt.Fprintln(os.Stderr, "record:", err)
		os.Exit(1)
	}
}

func run(commit, out string, archives, own bool) (err error) {
	work, err := os.MkdirTemp("", "fastpaca-record")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	bin, err := released.Build(commit, work)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	for _, name := range []string{"killed", "stopped"} {
		err := store(bin, filepath.Join(work, name), filepath.Join(out, name), name == "killed")
		if err != nil {
			return fmt.Errorf("data directory %q: %w", name, err)
		}
	}
	if err := backup(bin, work, out); err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	if archives {
		for name, start := range released.Archives {
			if err := archived(bin, filepath.Join(work, name), filepath.Join(out, name), start); err != nil {
				return fmt.Errorf("archive in %s: %w", name, err)
			}
		}
	}
	if own {
		return nil
	}
	return api(bin, work, out)
}

// store fills the data directory dir, and writes it with the server's answers to files whose names
// begin with out.
func store(bin, dir, out string, kill bool) error {
	s, err := released.Start(bin, dir, append(released.StoreSettings(), released.PartsSetting)...)
	if err != nil {
		return err
	}
	defer s.Kill()
	content, err := released.NewStore(writes)
	if err != nil {
		return err
	}
	if err := write(s, content.Writes); err != nil {
		return err
	}
	if !kill { // one directory has its contexts in the log, the other one in snapshots
		if _, err := answers(s, content.Padding); err != nil { // deleted contexts refuse it
			return err
		}
		if err := await(s, "fastpaca_shard_snapshots_total", len(content.Padding)/2); err != nil {
			return err
		}
		if err := snapshotMap(s, dir); err != nil {
			return err
		}
	}
	if err := await(s, "fastpaca_history_messages", 100); err != nil {
		return err
	}
	if err := moveToColdTier(s, dir, released.PiecesID); err != nil {
		return err
	}
	if err := moveToColdTier(s, dir, released.CrowdIDs()[0]); err != nil {
		return err
	}
	if err := write(s, content.Last); err != nil {
		return err
	}
	if err := save(s, content.History, out, "history"); err != nil {
		return err
	}
	if err := save(s, content.Windows, out, "windows"); err != nil {
		return err
	}
	export, err := s.Run("export")
	if err != nil {
		return err
	}
	if err := released.PackFile(out+".export.ndjson.zst", export); err != nil {
		return err
	}
	// The reads brought contexts back into memory.
	if err := await(s, "fastpaca_shard_contexts_parked", 10); err != nil {
		return err
	}
	if kill {
		s.Kill()
	} else if err := s.Stop(); err != nil {
		return err
	}
	return released.Pack(out+".tar.zst", dir)
}

// backup records a backup of the data directory "stopped" in out.
func backup(bin, work, out string) error {
	dir, target := filepath.Join(work, "backed-up"), filepath.Join(work, "backup")
	if err := released.Unpack(filepath.Join(out, "stopped.tar.zst"), dir); err != nil {
		return err
	}
	s, err := released.Start(bin, dir, released.StoreSettings()...)
	if err != nil {
		return err
	}
	defer s.Kill()
	if _, err := s.Run("backup", target); err != nil {
		return err
	}
	return released.Pack(filepath.Join(out, "backup.tar.zst"), target)
}

// moveToColdTier writes to another context of the same shard, until a snapshot finds the context id
// idle and moves it to the cold tier.
func moveToColdTier(s *released.Server, dir, id string) error {
	const most = 300 // writes; a snapshot is due once the log is larger than the last one
	shard := state.Of([]byte(id))
	neighbor := ""
	for i := 0; neighbor == "" || state.Of([]byte(neighbor)) != shard; i++ {
		neighbor = fmt.Sprint("neighbor-", i)
	}
	path := "/v1/contexts/" + neighbor
	padding := []released.Exchange{
		{Method: "PUT", Path: path, Body: `{"metadata":{"padding":"` + strings.Repeat("padding ", 700) + `"}}`},
		{Method: "PUT", Path: path, Body: `{"metadata":{}}`},
	}
	for range most {
		if err := write(s, padding); err != nil {
			return err
		}
		files, err := filepath.Glob(filepath.Join(dir, "idle", fmt.Sprintf("%03d-*.hist", shard)))
		if err != nil || len(files) > 0 {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
	return fmt.Errorf("context %s is not in the cold tier after %d writes", id, most)
}

// snapshotMap fills the log of the placement map until the server on dir writes its snapshot. To
// undrain a node that is not draining is a command that changes nothing.
func snapshotMap(s *released.Server, dir string) error {
	const most = 1000 // commands; about 70 make FASTPACA_SNAPSHOT_LOG_BYTES
	var cluster struct{ Node string }
	got, err := s.Do(released.Exchange{Name: "cluster", Method: "GET", Path: "/v1/cluster"})
	if err == nil {
		err = json.Unmarshal(got.Answer, &cluster)
	}
	if err != nil {
		return err
	}
	undrain := released.Exchange{Name: "undrain", Method: "POST",
		Path: "/v1/cluster/nodes/" + cluster.Node + "/undrain"}
	for range most {
		if err := write(s, []released.Exchange{undrain}); err != nil {
			return err
		}
		files, err := filepath.Glob(filepath.Join(dir, "snap", fmt.Sprintf("%d-*.snap", place.Group)))
		if err != nil || len(files) > 0 {
			return err
		}
	}
	return fmt.Errorf("no snapshot of the placement map after %d commands", most)
}

// archived fills a data directory whose older messages are in an archive only, and writes both.
func archived(bin, dir, out string, start func() (released.Archive, error)) error {
	archive, err := start()
	if err != nil {
		return err
	}
	defer archive.Stop()
	settings := append(archive.Settings(), released.StoreSettings()...)
	s, err := released.Start(bin, dir, append(settings, "FASTPACA_ARCHIVE_KEEP_MS=1")...)
	if err != nil {
		return err
	}
	defer s.Kill()
	content, err := released.NewStore(writes)
	if err != nil {
		return err
	}
	for i := range content.Writes {
		if err := write(s, content.Writes[i:i+1]); err != nil {
			return err
		}
		// Messages that leave memory before they are archived would stay in history files.
		if err := released.AwaitArchived(s); err != nil {
			return err
		}
	}
	if err := await(s, "fastpaca_archive_trimmed_total", 100); err != nil {
		return err
	}
	if err := save(s, content.History, out, "history"); err != nil {
		return err
	}
	if err := s.Stop(); err != nil {
		return err
	}
	return errors.Join(released.Pack(out+".tar.zst", dir), archive.Save(out+".archive.zst"))
}

// write sends requests that must succeed.
func write(s *released.Server, requests []released.Exchange) error {
	for _, e := range requests {
		got, err := s.Do(e)
		if err != nil {
			return err
		}
		if got.Status >= 300 {
			return fmt.Errorf("%s %s was answered with %d: %s", e.Method, e.Path, got.Status, got.Answer)
		}
	}
	return nil
}

// save sends requests and writes them with their answers.
func save(s *released.Server, requests []released.Exchange, out, table string) error {
	recorded, err := answers(s, requests)
	if err != nil {
		return err
	}
	session := released.Session{Name: table, Exchanges: recorded}
	return released.Save(out+"."+table+".json", []released.Session{session})
}

func answers(s *released.Server, requests []released.Exchange) ([]released.Exchange, error) {
	var recorded []released.Exchange
	for _, e := range requests {
		got, err := s.Do(e)
		if err != nil {
			return nil, err
		}
		recorded = append(recorded, got)
	}
	return recorded, nil
}

// await waits until a metric is at least least.
func await(s *released.Server, metric string, least int) error {
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		got, err := s.Do(released.Exchange{Name: "metrics", Method: "GET", Path: "/metrics"})
		if err != nil {
			return err
		}
		_, after, _ := bytes.Cut(got.Answer, []byte(`\n`+metric+" "))
		value, _, _ := bytes.Cut(after, []byte(`\n`))
		if n, err := strconv.ParseFloat(string(value), 64); err == nil && n >= float64(least) {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s is %q, not %d: the directory would be incomplete", metric, value, least)
		}
	}
}

// api records the sessions of clients, and the names that users rely on.
func api(bin, work, out string) error {
	sessions, err := released.Load(requests)
	if err != nil {
		return err
	}
	for i := range sessions {
		dir := filepath.Join(work, fmt.Sprint("api", i))
		if err := os.Mkdir(dir, 0o755); err != nil {
			return err
		}
		s, err := sessions[i].Start(bin, dir)
		if err != nil {
			return err
		}
		sessions[i].Exchanges, err = answers(s, sessions[i].Exchanges)
		if err == nil && i == 0 {
			var surface released.Surface
			if surface, err = released.ReadSurface(s); err == nil {
				err = surface.Save(filepath.Join(out, "surface.json"))
			}
		}
		s.Kill()
		if err != nil {
			return err
		}
	}
	return released.Save(filepath.Join(out, "api.json"), sessions)
}
