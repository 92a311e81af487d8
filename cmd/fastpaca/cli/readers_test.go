package cli

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/cmd/fastpaca/transfer"
	"github.com/fastpaca/context-store/httpd"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/storetest"
)

// countedListener counts the bytes of all responses.
type countedListener struct {
	net.Listener
	sent atomic.Int64
}

type countedConn struct {
	net.Conn
	sent *atomic.Int64
}

func (l *countedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return countedConn{c, &l.sent}, err
}

func (c countedConn) Write(b []byte) (int, error) {
	c.sent.Add(int64(len(b)))
	return c.Conn.Write(b)
}

// Each message has a photo and a label. Small letters are the steps of a run, and Q arrives during it.
func TestCommandsFetchOnlyWhatTheyPrint(t *testing.T) {
	const log, photoBytes = "ABabcdefQgQhQYZ", 20_000
	node, counter := storetest.Node(t), storetest.Counter(t)
	op := store.New(store.Config{Node: node, Counter: counter}).NewOp()
	op.ID = []byte("chat")
	lastStep := strings.Index(log, "a")
	for i, label := range log {
		rest := fmt.Sprintf(`"token_count":100,"parts":[{"type":"text","text":"~%c word%d"},`+
			`{"type":"file","mediaType":"image/png","url":"data:image/png;base64,%s"}]}}`, label, i+1, strings.Repeat("A", photoBytes))
		var err error
		switch {
		case label >= 'a':
			_, err = op.WriteStep(store.Write{Body: fmt.Appendf(nil, `{"after_seq":%d,"message":{"id":"run","role":"assistant",%s`, lastStep, rest)})
			lastStep = i + 1
		case strings.IndexRune(log, label) == i: // the steps write the copies
			_, err = op.Append(store.Write{Body: []byte(`{"message":{"role":"user",` + rest), Create: true})
		}
		require.NoError(t, err)
	}
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	listener, server := &countedListener{Listener: plain}, httpd.New(httpd.Config{Store: node, Counter: counter})
	go server.Serve(listener)
	defer server.Shutdown(context.Background())

	covered := strings.Fields("ls create append compact rm undelete purge top bench") // they print no message
	for line, want := range map[string]string{
		"tail chat -n 4 --json":              "hQYZ",
		"context chat --json":                "ABabcdefghQYZ",
		"show chat --budget 150 -n 3 --json": "Z" + "QYZ",
		"search word5 --json":                "c",
		"export":                             log,
	} {
		var out, errs strings.Builder
		args := append(strings.Fields(line), "--addr", plain.Addr().String())
		covered = append(covered, args[0])
		listener.sent.Store(0)
		require.Zero(t, cmdline.Run(cmdline.Root(&out, &errs, append(Commands(), transfer.ExportCommand())...), args), "%s", &errs)
		labels := ""
		for _, text := range strings.Split(out.String(), "~")[1:] {
			labels += text[:1]
		}
		require.Equal(t, want, labels, line)
		require.InDelta(t, len(want), listener.sent.Load()/photoBytes, 1, line)
	}
	for _, command := range Commands() {
		require.True(t, slices.Contains(covered, command.Name), "add the command %s to this test", command.Name)
	}
}
