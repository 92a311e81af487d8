package client_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// endsWithParent has the server end when this process is killed, where the system can do that.
var endsWithParent *syscall.SysProcAttr

// TestMain starts a built server for the examples.
func TestMain(m *testing.M) {
	flag.Parse()
	for _, name := range []string{"test.fuzz", "test.list"} {
		if flag.Lookup(name).Value.String() != "" { // no example runs
			os.Exit(m.Run())
		}
	}
	dir, err := os.MkdirTemp("", "fastpaca-client-")
	if err != nil {
		panic(err)
	}
	code := 1
	server, err := startServer(dir)
	if err == nil {
		code = m.Run()
	} else {
		fmt.Fprintln(os.Stderr, err)
	}
	if server != nil {
		_ = server.Process.Kill()
		_ = server.Wait()
	}
	_ = os.RemoveAll(dir)
	os.Exit(code)
}

// startServer runs FASTPACA_BIN, or a server that it builds, and sets FASTPACA_ADDR to its address.
// It does not use internal/testkit/proc, whose dependencies `go mod tidy` would add to every user's module.
func startServer(dir string) (*exec.Cmd, error) {
	bin := os.Getenv("FASTPACA_BIN")
	if bin == "" {
		bin = filepath.Join(dir, "fastpaca")
		build := exec.Command("go", "build", "-o", bin, "github.com/fastpaca/context-store/cmd/fastpaca")
		if out, err := build.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("go build: %w\n%s", err, out)
		}
	}
	// So that Go does not take the result of a test with an older build from its cache.
	if _, err := os.Stat(bin); err != nil {
		return nil, err
	}
	server := exec.Command(bin, "server")
	server.Env = append(os.Environ(), "FASTPACA_LISTEN=127.0.0.1:0", "FASTPACA_RAFT_DATA_DIR="+filepath.Join(dir, "data"))
	server.SysProcAttr = endsWithParent
	out, err := server.StdoutPipe()
	if err != nil {
		return nil, err
	}
	server.Stderr = server.Stdout
	if err := server.Start(); err != nil {
		return nil, err
	}
	logs, seen := bufio.NewReader(out), ""
	for {
		line, err := logs.ReadString('\n')
		if err != nil {
			return server, errors.New("the server did not start:\n" + seen)
		}
		var event struct{ Type, Address string }
		if json.Unmarshal([]byte(line), &event) == nil && event.Type == "listening" {
			go func() { _, _ = io.Copy(io.Discard, logs) }()
			return server, os.Setenv("FASTPACA_ADDR", event.Address)
		}
		seen += line
	}
}
