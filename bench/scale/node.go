package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

const (
	// inFlightMax bounds the requests in flight. A later turn waits, and that counts as its latency.
	inFlightMax = 200
	// nodeWait bounds a start, a stop, and a request with its retries.
	nodeWait   = 10 * time.Minute
	retryPause = 100 * time.Millisecond
)

var errNotFound = errors.New("not found")

// node is the running server.
type node struct {
	*proc.Child
	readyAfter time.Duration
	client     fasthttp.Client
	retries    atomic.Int64
}

func (b *bench) dataDir() string { return filepath.Join(b.dir, "data") }

func (b *bench) start(env ...string) (*node, error) {
	began := time.Now()
	child, err := proc.Server{Bin: b.binary, Dir: b.dataDir(), Env: env}.Start()
	if err != nil {
		return nil, err
	}
	took, err := child.WaitReady(context.Background(), "/health/ready", began, nodeWait)
	if err != nil {
		child.Kill()
		return nil, err
	}
	return &node{Child: child, readyAfter: took}, nil
}

// send returns the body of a successful response. It repeats a request that gets 503.
func (n *node) send(method, path, body string) (string, error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(method)
	req.Header.SetContentType("application/json")
	req.SetRequestURI("http://" + n.Addr.String() + path)
	req.SetBodyString(body)
	deadline := time.Now().Add(nodeWait)
	for {
		if err := n.client.DoDeadline(req, resp, deadline); err != nil {
			return "", fmt.Errorf("%s %s: %w", method, path, err)
		}
		switch status := resp.StatusCode(); {
		case status < 300:
			return string(resp.Body()), nil
		case status == fasthttp.StatusNotFound:
			return "", fmt.Errorf("%s %s: %w", method, path, errNotFound)
		case status != fasthttp.StatusServiceUnavailable:
			return "", fmt.Errorf("%s %s: %d %.200s", method, path, status, resp.Body())
		}
		n.retries.Add(1)
		time.Sleep(retryPause)
	}
}

// call is send for a response in JSON.
func (n *node) call(method, path, body string, result any) error {
	response, err := n.send(method, path, body)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(response), result)
}

// metric returns the value of a metric without labels.
func (n *node) metric(name string) (float64, error) {
	page, err := n.send("GET", "/metrics", "")
	if err != nil {
		return 0, err
	}
	for line := range strings.SplitSeq(page, "\n") {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			return strconv.ParseFloat(value, 64)
		}
	}
	return 0, fmt.Errorf("the node has no metric %s", name)
}
