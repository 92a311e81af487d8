// Package demo is `fastpaca demo`: a throwaway node with sample conversations.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/node"
	"github.com/urfave/cli/v3"
)

// Command returns the command, which runs until SIGINT or SIGTERM.
func Command(build node.Build) *cli.Command {
	return &cli.Command{
		Name: "demo", Usage: "run a throwaway node with sample conversations",
		Description: "Its data is in a temporary directory, which is deleted when it stops.",
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "port", Value: 4000, Usage: "`PORT` on 127.0.0.1; if it is taken, or 0, a free one is used"},
		},
		Action: func(_ context.Context, cmd *cli.Command) error {
			return run(build, cmd.Int("port"), cmd.Writer, cmd.ErrWriter)
		},
	}
}

func run(build node.Build, port int, stdout, stderr io.Writer) error {
	// The shell may have the settings of a real node, such as its cluster and its archive.
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "FASTPACA_") || name == "DATABASE_URL" {
			os.Unsetenv(name)
		}
	}
	os.Setenv("FASTPACA_LOG_LEVEL", "error")
	os.Setenv("FASTPACA_AUDIT", "off") // it would print a line for each turn
	conversation, err := readScript()
	if err != nil {
		return err
	}
	modelURL, stopModel, err := startModel(conversation)
	if err != nil {
		return err
	}
	defer stopModel()
	os.Setenv("FASTPACA_OPENAI_BASE_URL", modelURL)
	addr, err := freeAddress(port)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "fastpaca-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		defer cancel()
		done <- node.Run(build, map[string]string{"listen": addr, "raft-data-dir": dir}, stderr)
	}()
	// The client retries until the node is up.
	store := &client.Client{Addr: "http://" + addr}
	err = seed(ctx, store)
	if err == nil {
		err = conversation.play(ctx, store)
	}
	if err != nil {
		if ctx.Err() != nil {
			return <-done
		}
		syscall.Kill(os.Getpid(), syscall.SIGTERM)
		<-done
		return err
	}
	fmt.Fprintf(stdout, "A demo store is running. Ctrl-C stops it and deletes its data.\n\n"+
		"  console  http://%[1]s\n  why?     http://%[1]s/#/c/%[2]s\n"+
		"  search   fastpaca search --addr %[1]s refund\n  window   fastpaca show --addr %[1]s support-4411\n", addr, conversation.ID)
	return <-done
}

// freeAddress returns a loopback address that nobody listens on, so that the samples cannot end up
// in another store.
func freeAddress(port int) (string, error) {
	ln, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if errors.Is(err, syscall.EADDRINUSE) {
		ln, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return "", err
	}
	defer ln.Close()
	return ln.Addr().String(), nil
}
