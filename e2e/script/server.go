package script

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// startTimeout bounds a start and a stop of the server on a busy machine.
const startTimeout = time.Minute

// Server is a server that a program may start, kill and start again: one node, or the nodes of a
// cluster. Addresses stay.
type Server struct {
	URL     string   // of the first node
	URLs    []string // of all nodes
	control string   // URL of what server.js calls

	mu    sync.Mutex
	nodes []*node
}

// binary builds the server once for the tests of a package.
var binary = sync.OnceValues(func() (string, error) {
	dir, err := buildDir()
	if err != nil {
		return "", err
	}
	bin, err := proc.Binary(dir)
	if err == nil {
		// So that Go does not take the result of a test with an older build from its cache.
		_, err = os.Stat(bin)
	}
	return bin, err
})

// buildDir returns the directory in bin/ of the checkout for what the tests of a package build.
func buildDir() (string, error) {
	here, err := os.Getwd()
	if err != nil {
		return "", err
	}
	root := here
	for {
		if _, err := os.Stat(filepath.Join(root, "go.mod")); err == nil {
			break
		}
		if filepath.Dir(root) == root {
			return "", errors.New("no go.mod in or above " + here)
		}
		root = filepath.Dir(root)
	}
	dir := filepath.Join(root, "bin", filepath.Base(here))
	return dir, os.MkdirAll(dir, 0o755)
}

type node struct {
	spec proc.Server
	own  []string // settings that every start has
	run  *proc.Child
}

func (n *node) runs() bool { return n.run != nil && n.run.Alive() }

// NewServer prepares a server with an empty store. It is not started yet. It ends with the test.
func NewServer(t testing.TB) *Server {
	t.Helper()
	return NewCluster(t, 1)
}

// NewCluster prepares a cluster of so many nodes, as NewServer does for one.
func NewCluster(t testing.TB, nodes int) *Server {
	t.Helper()
	dir := t.TempDir()
	bin, err := binary()
	must(t, err)
	s := &Server{}
	var addrs []string
	for range nodes {
		addr, err := proc.FreeAddr()
		must(t, err)
		name := "fastpaca-" + strconv.Itoa(len(addrs)+1)
		addrs = append(addrs, addr.String())
		s.URLs = append(s.URLs, "http://"+addr.String())
		s.nodes = append(s.nodes, &node{
			spec: proc.Server{Name: name, Bin: bin, Dir: filepath.Join(dir, name), Addr: addr},
		})
	}
	s.URL = s.URLs[0]
	for _, n := range s.nodes {
		if nodes > 1 {
			n.own = append(n.own, "FASTPACA_CLUSTER_SEED="+strings.Join(addrs, ","), "FASTPACA_NODE_NAME="+n.spec.Name)
		}
		n.spec.Env = n.own
	}
	control := httptest.NewServer(s)
	s.control = control.URL
	t.Cleanup(func() {
		control.Close()
		s.Kill()
	})
	return s
}

// Binary returns the path of the program, for its other commands.
func (s *Server) Binary() string { return s.nodes[0].spec.Bin }

// PID returns the process id of a node that runs.
func (s *Server) PID(node int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[node].run.PID()
}

// Dir returns the directory that has the data and the logs of all nodes.
func (s *Server) Dir() string { return filepath.Dir(s.nodes[0].spec.Dir) }

// Env is what a program needs to find the server.
func (s *Server) Env() []string {
	return []string{"FASTPACA_URL=" + s.URL, "FASTPACA_URLS=" + strings.Join(s.URLs, ","), "FASTPACA_CONTROL=" + s.control}
}

// ServeHTTP carries out what server.js asks for. The parameter node is the number of one in URLs.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	which, err := s.numbers(r.FormValue("node"))
	switch {
	case err != nil:
	case r.URL.Path == "/start":
		var settings map[string]string
		if err = json.NewDecoder(r.Body).Decode(&settings); err == nil {
			err = s.Start(settings, which...)
		}
	case r.URL.Path == "/kill":
		s.Kill(which...)
	case r.URL.Path == "/stop":
		err = s.Stop(which...)
	default:
		err = errors.New("no such command: " + r.URL.Path)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = w.Write([]byte(s.URL))
}

func (s *Server) numbers(node string) ([]int, error) {
	if node == "" {
		return nil, nil
	}
	n, err := strconv.Atoi(node)
	if err != nil || n < 0 || n >= len(s.nodes) {
		return nil, fmt.Errorf("there is no node %q: they are 0 to %d", node, len(s.nodes)-1)
	}
	return []int{n}, nil
}

// Start starts the server and waits until it is ready. Settings are environment variables; nil
// stands for those of the last start. Of a cluster it starts the nodes with these numbers, or all.
func (s *Server) Start(settings map[string]string, which ...int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	begin := time.Now()
	nodes := s.chosen(which)
	for _, n := range nodes {
		if n.runs() {
			return errors.New(n.spec.Name + " runs already")
		}
		if settings != nil {
			n.spec.Env = append([]string(nil), n.own...)
			for name, value := range settings {
				n.spec.Env = append(n.spec.Env, name+"="+value)
			}
		}
		var err error
		if n.run, err = n.spec.Start(); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if _, err := n.run.WaitReady(context.Background(), "/health/ready", begin, startTimeout); err != nil {
			return err
		}
	}
	return nil
}

// chosen returns the nodes with these numbers, or all.
func (s *Server) chosen(which []int) []*node {
	if len(which) == 0 {
		return s.nodes
	}
	var nodes []*node
	for _, n := range which {
		nodes = append(nodes, s.nodes[n])
	}
	return nodes
}

// Kill ends the nodes with these numbers, or all, with SIGKILL, if they run.
func (s *Server) Kill(which ...int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.chosen(which) {
		if n.run != nil {
			n.run.Kill()
		}
	}
}

// Stop ends the nodes with these numbers, or all, with SIGTERM, if they run.
func (s *Server) Stop(which ...int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var failed error
	for _, n := range s.chosen(which) {
		if n.runs() {
			failed = errors.Join(failed, n.run.Terminate(startTimeout))
		}
	}
	return failed
}
