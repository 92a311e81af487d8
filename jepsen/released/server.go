package released

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// startTimeout bounds a start, and stopTimeout a clean stop.
const (
	startTimeout = 30 * time.Second
	stopTimeout  = 20 * time.Second
)

// Server is a process of bin on a data directory, with a client of its own.
type Server struct {
	*proc.Child
	*Client
	bin    string
	second *Server // of a session with two nodes
}

// Start runs bin on the data directory dir and waits until it serves. Its log goes to dir + ".log".
func Start(bin, dir string, settings ...string) (*Server, error) {
	addr, err := proc.FreeAddr()
	if err != nil {
		return nil, err
	}
	var env []string
	ready := "/health/ready"
	for _, s := range settings {
		if strings.HasPrefix(s, "FASTPACA_CLUSTER_SEED=") {
			ready = "/health/live" // it looks for others, and there are none
		}
		s = strings.ReplaceAll(s, "{addr}", addr.String())
		s = strings.ReplaceAll(s, "{provider}", providerURL())
		env = append(env, s)
	}
	began := time.Now()
	child, err := proc.Server{Bin: bin, Dir: dir, Addr: addr, Env: env}.Start()
	if err != nil {
		return nil, err
	}
	if _, err := child.WaitReady(context.Background(), ready, began, startTimeout); err != nil {
		if child.Alive() {
			child.Kill()
		}
		return nil, err
	}
	return &Server{Child: child, Client: NewClient(addr.String()), bin: bin}, nil
}

// Start runs the servers of the session on new directories below dir, and returns the first one.
func (s Session) Start(bin, dir string) (*Server, error) {
	first, err := Start(bin, filepath.Join(dir, "first"), s.Settings...)
	if err != nil || len(s.Second) == 0 {
		return first, err
	}
	var settings []string
	for _, v := range s.Second {
		settings = append(settings, strings.ReplaceAll(v, "{first}", first.Addr.String()))
	}
	if first.second, err = Start(bin, filepath.Join(dir, "second"), settings...); err != nil {
		first.Kill()
		return nil, err
	}
	return first, nil
}

// Kill ends the server with SIGKILL, and the second one of its session.
func (s *Server) Kill() {
	if s.second != nil {
		s.second.Kill()
	}
	s.Client.Close()
	s.Child.Kill()
}

// Stop ends the server with SIGTERM.
func (s *Server) Stop() error {
	s.Client.Close()
	return s.Terminate(stopTimeout)
}

// Run runs a client command of the program against this server and returns its standard output.
func (s *Server) Run(command string, args ...string) ([]byte, error) {
	return Run(s.bin, append([]string{command, "--addr", "http://" + s.Addr.String()}, args...)...)
}

// Run runs bin and returns its standard output. A status other than 0 is an error.
func Run(bin string, args ...string) ([]byte, error) {
	var out, errs bytes.Buffer
	cmd := exec.Command(bin, args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("%s %s: %w\n%s", filepath.Base(bin), strings.Join(args, " "), err, &errs)
	}
	return out.Bytes(), nil
}
