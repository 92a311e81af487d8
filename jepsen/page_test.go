package jepsen

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/testos"

	"github.com/stretchr/testify/require"
)

// page runs the commands of a page of the manual as a reader would: in order, in one directory,
// each server in a terminal of its own. Only addresses differ: each printed port stands for a free
// one.
//
// A block marked sh holds commands, and one marked python a program. A json or text block right
// behind it shows their output.
type page struct {
	t    *testing.T
	name string
	dir  string            // where the reader works: bin/fastpaca and examples/ are there
	addr map[string]string // printed port -> 127.0.0.1:port
	path map[string]string // printed path -> one of the test
	up   []string          // URLs that answer once the servers started so far serve
	env  []string          // of the servers
	kill map[string]func() // command of a server -> ends it with SIGKILL

	exports []string // the export and cd lines so far, which later blocks of the same terminal see
	python  string   // runs the python blocks; without it they are only shown

	commands, outputs int // that were run, and compared
}

// pageBlock is a fenced block of a page.
type pageBlock struct{ kind, text string }

var (
	pageFence  = regexp.MustCompile("(?ms)^```([a-z]*)\n(.*?)^```$")
	pagePort   = regexp.MustCompile(`(?:localhost|127\.0\.0\.1):(\d{4})\b`)
	pageServer = regexp.MustCompile(`^(make run|npm start|bin/fastpaca server|python3 examples/(chat/|tutorial/mock))`)
	pageMoment = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z`)
	pageUUID   = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
	pageClaim  = regexp.MustCompile(`"claim_id":"\d+"`)
	pagePurge  = regexp.MustCompile(`purge_[\w-]{20,}|\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`) // a receipt's id or time
	pageStatus = regexp.MustCompile(`^bin/fastpaca status.*\n$`)
	pageBuild  = regexp.MustCompile(`version [^ :]+:`)
	pageDigits = regexp.MustCompile(`\d+`)
	pageBlanks = regexp.MustCompile(`[ \t]+`)
)

// curlTimeout is curl's exit code once --max-time is over.
const curlTimeout = 28

// openPage prepares a directory for the commands of a page, whose name is a path below the
// repository's root.
func openPage(t *testing.T, name string) *page {
	t.Helper()
	haveProgram(t, "curl", "curl")
	p := &page{t: t, name: name, dir: t.TempDir(), addr: map[string]string{}, kill: map[string]func(){}}
	program, err := filepath.Abs(binary(t))
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(filepath.Join(p.dir, "bin"), 0o755))
	require.NoError(t, os.Symlink(program, filepath.Join(p.dir, "bin", "fastpaca")))
	for _, name := range []string{"examples", "deploy", "sdk"} {
		of, err := filepath.Abs(filepath.Join("..", name))
		require.NoError(t, err)
		require.NoError(t, os.Symlink(of, filepath.Join(p.dir, name)))
	}
	// Servers that are started without an address take the printed default from here.
	p.env = []string{"LISTEN=" + p.at("4000"), "DATA=" + filepath.Join(p.dir, "priv", "raft"),
		"PORT=" + strings.TrimPrefix(p.at("8000"), "127.0.0.1:")}
	return p
}

// haveProgram fails the test unless a program that the manual's commands use is installed.
func haveProgram(t *testing.T, program, debian string) {
	t.Helper()
	suite.Need(t, suite.E2E)
	_, err := testserver.Program(debian, program)
	require.NoError(t, err)
}

// at returns the address that stands for a printed port.
func (p *page) at(port string) string {
	if p.addr[port] == "" {
		free, err := proc.FreeAddr()
		require.NoError(p.t, err)
		p.addr[port] = free.String()
	}
	return p.addr[port]
}

// text returns the Markdown of the page.
func (p *page) text() string {
	p.t.Helper()
	text, err := os.ReadFile(filepath.Join("..", p.name))
	require.NoError(p.t, err)
	return string(text)
}

// run runs the blocks of the page for which want is true; nil stands for all.
func (p *page) run(want func(pageBlock) bool) {
	p.t.Helper()
	output, command := "", ""
	for _, m := range pageFence.FindAllStringSubmatch(p.text(), -1) {
		b := pageBlock{m[1], m[2]}
		switch {
		case want != nil && !want(b):
			command = ""
		case b.kind == "sh":
			output, command = p.block(b.text), b.text
		case b.kind == "python" && p.python != "":
			output, command = p.shell(p.python+" - <<'EOF'\n"+b.text+"EOF"), b.text
		case command != "" && (b.kind == "json" || b.kind == "text"):
			p.outputs++
			if pageStatus.MatchString(command) {
				output = p.awaitStatus(command, output, b)
			}
			require.Equal(p.t, p.settle(b.kind, command, b.text), p.settle(b.kind, command, output),
				"%s shows another output than this command has:\n%s\nIt printed:\n%s", p.name, command, output)
			command = ""
		default:
			command = ""
		}
	}
}

// awaitStatus repeats a status command until it prints want, and returns the last output. Nodes stay
// ready while a leader changes or a peer is slow, but the status shows both.
func (p *page) awaitStatus(command, output string, want pageBlock) string {
	p.t.Helper()
	settled := p.settle(want.kind, command, want.text)
	deadline := time.Now().Add(2 * time.Minute)
	for p.settle(want.kind, command, output) != settled && time.Now().Before(deadline) {
		time.Sleep(200 * time.Millisecond)
		output = p.shell(command)
	}
	return output
}

// block runs the lines of a block and returns what they print.
func (p *page) block(text string) string {
	p.t.Helper()
	var script []string
	for _, line := range strings.Split(strings.TrimSpace(text), "\n") {
		p.commands++
		switch {
		case pageServer.MatchString(line):
			p.start(line)
		case strings.HasPrefix(line, "export "), strings.HasPrefix(line, "cd "):
			p.exports = append(p.exports, line)
		default:
			script = append(script, line)
		}
	}
	if len(script) == 0 {
		return ""
	}
	return p.shell(strings.Join(script, "\n"))
}

// shell runs a script once all servers serve, and returns what it prints.
func (p *page) shell(text string) string {
	p.t.Helper()
	p.awaitServers()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-e", "-o", "pipefail", "-c", p.here(strings.Join(p.exports, "\n")+"\n"+text))
	cmd.Dir = p.dir
	cmd.WaitDelay = time.Second // a child of bash may keep the output open
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() == curlTimeout && strings.Contains(text, "--max-time") {
		err = nil // a stream has no other end
	}
	require.NoError(p.t, err, "%s: %s\n%s%s%v", p.name, text, out, stderr.Bytes(), ctx.Err())
	return string(out)
}

// here puts the test's addresses and paths in the place of the printed ones.
func (p *page) here(command string) string {
	for printed, path := range p.path {
		command = strings.ReplaceAll(command, printed, path)
	}
	return pagePort.ReplaceAllStringFunc(command, func(printed string) string {
		return p.at(printed[strings.IndexByte(printed, ':')+1:])
	})
}

// start runs a command in a terminal of its own until the test ends.
func (p *page) start(line string) {
	p.t.Helper()
	cmd := exec.Command("bash", "-c", "exec "+p.here(line))
	cmd.Dir = p.dir
	url := "http://" + p.at("8000") + "/"
	if strings.HasPrefix(line, "make run") {
		cmd.Dir = ".."
		url = "http://" + p.at("4000") + "/health/ready"
	} else if line == "npm start" { // needs the directory and the keys of its terminal
		cmd.Args[2] = p.here(strings.Join(p.exports, "\n") + "\nexec " + line)
		url = "http://" + p.at("3000") + "/"
	} else if _, listen, found := strings.Cut(p.here(line), "--listen "); found {
		listen, _, _ = strings.Cut(listen, " ")
		url = "http://" + listen + "/health/ready"
	}
	log, err := os.Create(filepath.Join(p.t.TempDir(), "log"))
	require.NoError(p.t, err)
	cmd.Env = append(os.Environ(), p.env...)
	cmd.Stdout, cmd.Stderr = log, log
	// A group of its own, since make has a child; and no server outlives the test.
	cmd.SysProcAttr = testos.DieWithParent(syscall.SIGKILL)
	cmd.SysProcAttr.Setpgid = true
	require.NoError(p.t, cmd.Start())
	p.kill[line] = sync.OnceFunc(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
	})
	p.t.Cleanup(p.kill[line])
	p.t.Cleanup(func() {
		if p.t.Failed() {
			if text, err := os.ReadFile(log.Name()); err == nil {
				p.t.Logf("%s\n%s", line, text[max(0, len(text)-4000):])
			}
		}
		_ = log.Close()
	})
	p.up = append(p.up, url)
}

// awaitServers waits until all servers serve. Nodes of a cluster do so only together.
func (p *page) awaitServers() {
	p.t.Helper()
	for _, url := range p.up {
		require.Eventually(p.t, func() bool {
			answer, err := http.Get(url)
			if err != nil {
				return false
			}
			_ = answer.Body.Close()
			return answer.StatusCode == http.StatusOK
		}, 2*time.Minute, 20*time.Millisecond, "%s does not answer", url)
	}
	p.up = nil
}

// settle leaves out of an output what differs from run to run: times, addresses, claims, line
// breaks between the members of JSON, the width of columns, and, where leaders are elected, all
// numbers.
func (p *page) settle(kind, command, output string) string {
	output = pageMoment.ReplaceAllString(output, "2026-01-24T12:00:15.120Z")
	output = pageClaim.ReplaceAllString(output, `"claim_id":"4711"`)
	for port, addr := range p.addr {
		output = strings.ReplaceAll(output, addr, "127.0.0.1:"+port)
	}
	if kind == "json" {
		var lines bytes.Buffer
		for in := json.NewDecoder(strings.NewReader(output)); ; lines.WriteByte('\n') {
			var value json.RawMessage
			if err := in.Decode(&value); errors.Is(err, io.EOF) {
				return lines.String()
			} else if err != nil {
				p.t.Fatalf("%s: %s\nis not JSON (%v):\n%s", p.name, command, err, output)
			}
			require.NoError(p.t, json.Compact(&lines, value))
		}
	}
	if strings.Contains(command, "fastpaca purge") {
		output = pagePurge.ReplaceAllString(output, "VARIES")
	}
	if strings.Contains(command, "fastpaca status") {
		output = pageBuild.ReplaceAllString(pageUUID.ReplaceAllString(output, "ID"), "version:")
		output = pageDigits.ReplaceAllString(output, "0")
	}
	return strings.TrimSpace(pageBlanks.ReplaceAllString(output, " "))
}
