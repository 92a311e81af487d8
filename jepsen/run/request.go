package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/fastpaca/context-store/jepsen/run/check"
)

type part struct {
	Type string `json:"type"`
	Text string `json:"text"`
}

type message struct {
	ID     string `json:"id,omitempty"`
	Seq    uint64 `json:"seq,omitempty"`
	Role   string `json:"role"`
	Parts  []part `json:"parts"`
	Tokens int    `json:"token_count"`
}

func (m *message) text() string {
	if len(m.Parts) == 0 {
		return ""
	}
	return m.Parts[0].Text
}

// answer is any answer of the API.
type answer struct {
	code int
	err  error

	Seq      uint64  `json:"seq"`
	LastSeq  uint64  `json:"last_seq"`
	Error    string  `json:"error"`
	Next     *uint64 `json:"next_seq"`
	Results  []struct{ Seq uint64 }
	Messages []message
	Claim    string `json:"claim_id"`
	Through  uint64 `json:"through_seq"`
	Contexts []described
	Done     string   `json:"done_at"`
	Left     []string `json:"left_on"`
	described
}

// described is a context as answers have it. Its version is the answer's, too.
type described struct {
	ID       string
	Status   string
	Version  uint64 `json:"version"`
	Budget   uint64 `json:"token_budget"`
	Metadata struct {
		Mark uint64
		User string
	}
}

func (d *described) state() check.State {
	return check.State{Exists: true, Deleted: d.Status == "tombstoned", Budget: d.Budget, Mark: d.Metadata.Mark, Version: d.Version}
}

// send does one request. A nil body sends none.
func (l *clients) send(ctx context.Context, n *node, method, path, key string, body any) answer {
	return l.sendWith(ctx, n, method, path, "Idempotency-Key", key, body)
}

// sendWith is send with any header, which is left out if its value is empty.
func (l *clients) sendWith(ctx context.Context, n *node, method, path, header, value string, body any) (a answer) {
	var rd io.Reader
	if body != nil {
		raw, err := json.Marshal(body)
		if err != nil {
			panic(err) // ours
		}
		rd = bytes.NewReader(raw)
	}
	req, err := http.NewRequestWithContext(ctx, method, n.url(path), rd)
	if err != nil {
		panic(err)
	}
	// Without this net/http sends a request that has a key a second time by itself if the connection breaks, and answers "refused" of
	// that second one for both, though the first may have been done. All repetitions shall be ours.
	req.GetBody = nil
	if value != "" {
		req.Header.Set(header, value)
	}
	resp, err := n.http.Do(req)
	if err != nil {
		return answer{err: err}
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err == nil && len(data) > 0 {
		err = json.Unmarshal(data, &a)
	}
	a.code, a.err = resp.StatusCode, err
	return a
}

// outcome is what a write's client knows. Codes that the API does not have for it are counted as unexpected.
func (l *clients) outcome(a answer) check.Outcome {
	switch {
	case a.err != nil && refused(a.err):
		return check.Fail
	case a.err != nil:
		return check.Unknown
	case a.code == http.StatusCreated, a.code == http.StatusOK:
		return check.OK
	case a.code == http.StatusServiceUnavailable && a.Error == "raft_timeout":
		return check.Unknown
	case a.code == http.StatusServiceUnavailable, a.code == http.StatusConflict, a.code == http.StatusRequestTimeout:
		return check.Fail // 408: the request did not arrive in time
	}
	l.unexpected(a)
	return check.Unknown
}

// certainty is outcome for a checker that judges the status itself, so that a rejection is OK too.
func (l *clients) certainty(a *answer, reads bool) check.Outcome {
	switch {
	case a.err != nil && refused(a.err), a.err == nil && a.code == http.StatusServiceUnavailable && a.Error != "raft_timeout",
		a.err == nil && a.code == http.StatusRequestTimeout:
		return check.Fail
	case a.err != nil, a.code == http.StatusServiceUnavailable:
		if reads {
			return check.Fail
		}
		return check.Unknown
	case a.code/100 == 5, a.code == http.StatusBadRequest:
		l.unexpected(*a)
	}
	return check.OK
}

func (l *clients) unexpected(a answer) {
	l.mu.Lock()
	l.other[fmt.Sprintf("%d %s", a.code, a.Error)]++
	l.mu.Unlock()
}
