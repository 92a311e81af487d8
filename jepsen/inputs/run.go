package inputs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"sync"

	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

const (
	// Operations is the length of a sequence.
	Operations = 60

	// The work of one selection in Apply, and the memory that the state reports, may be at most a
	// fixed amount plus a multiple of the bytes in the log.
	workBase, workPerByte     = 20_000, 20
	memoryBase, memoryPerByte = 256 << 10, 20

	// firstMs is the time of the first command: 2025-01-01.
	firstMs = 1735689600000
)

// Run is one sequence on two replicas.
type Run struct {
	Requests []unusual.Request // that have changed the state, or failed
	Log      [][]byte          // the commands, from index 1 on
	Accepted int               // writes with a 2xx response
	Spilled  int               // messages that have left the memory of a replica

	// steady never restarts and keeps all messages in memory. restless does the opposite.
	steady, restless *replica
	apis             [2]*API

	mu       sync.Mutex // forks write from another goroutine
	rules    uint32
	logBytes int
	failed   error
}

// NewRun returns an empty store with this state machine version.
func NewRun(rules uint32) *Run {
	r := &Run{}
	r.steady, r.restless = newReplica(r.do), newReplica(r.do)
	r.steady.cacheRenderings()
	r.apis = [2]*API{NewAPI(r.steady), NewAPI(r.restless)}
	r.Raise(rules)
	return r
}

// Raise raises the state machine version.
func (r *Run) Raise(rules uint32) {
	if rules > r.rules {
		r.rules = rules
		r.do(&shard.Request{Cmd: state.EncodeRaiseRules(nil, rules)})
	}
}

// Play runs the sequence that src chooses, and returns the first violation. One sequence in eight
// begins with the previous release's state machine version, and is upgraded on the way.
func Play(src unusual.Source) (*Run, error) {
	rules, upgradeAt := uint32(state.NewestRules), 0
	if src.IntN(8) == 7 {
		rules, upgradeAt = state.ServedRules, src.IntN(Operations)
	}
	r := NewRun(rules)
	g := unusual.New(src, "c")
	for i := 0; i < Operations && r.failed == nil; i++ {
		if i == upgradeAt {
			r.Raise(state.NewestRules)
		}
		r.Step(g)
	}
	r.purgeByAge("c")
	return r, r.Close()
}

// Step performs the next operation of g, and checks its outcome.
func (r *Run) Step(g *unusual.Generator) {
	g.UseVersion(r.rules)
	id := g.Step(r.Send)
	r.Check(id, g.WindowQuery())
}

// Send sends a request. The replicas take turns, so that edits are also planned from messages that
// have left memory.
func (r *Run) Send(request unusual.Request) (status int, body []byte) {
	status, body = r.send(r.apis[len(r.Log)%2], request)
	if request.Method != http.MethodGet && status < 300 {
		r.Accepted++
	}
	return status, body
}

func (r *Run) send(api *API, request unusual.Request) (status int, body []byte) {
	if r.failed != nil {
		return http.StatusServiceUnavailable, nil
	}
	entries := len(r.Log)
	status, body = api.Send(request)
	needsUpgrade := status == http.StatusServiceUnavailable && r.rules < state.NewestRules
	switch {
	case status >= 500 && !needsUpgrade:
		r.fail(fmt.Errorf("status %d: %s", status, body))
	case len(body) > 0 && !json.Valid(body):
		r.fail(fmt.Errorf("the response is not JSON: %s", body))
	}
	if len(r.Log) > entries || r.failed != nil {
		r.Requests = append(r.Requests, request)
	}
	return status, body
}

// do is httpd.Store.Do of both replicas.
func (r *Run) do(request *shard.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed != nil {
		request.Result = state.Result{Code: state.CodeUnavailable}
		return
	}
	index := uint64(len(r.Log) + 1)
	cmd := bytes.Clone(request.Cmd)
	state.StampTime(cmd, firstMs+int64(index))
	r.Log = append(r.Log, cmd)
	r.logBytes += len(cmd)

	workMax := uint64(workBase + workPerByte*r.logBytes)
	var other state.Result
	err := r.steady.apply(index, cmd, workMax, &request.Result)
	if err == nil {
		err = r.restless.apply(index, cmd, workMax, &other)
	}
	result := request.Result
	result.View, other.View = state.View{}, state.View{}
	if err == nil && !reflect.DeepEqual(result, other) {
		err = fmt.Errorf("the replicas have different results: %+v and %+v", result, other)
	}
	if err != nil {
		r.fail(err)
		request.Result = state.Result{Code: state.CodeUnavailable}
	}
}

// Check restarts one replica, and compares the two on the context id. windowQuery is that of a
// window read.
func (r *Run) Check(id, windowQuery string) {
	if r.failed != nil {
		return
	}
	if memory := r.steady.machine.Bytes(); memory < 0 || memory > int64(memoryBase+memoryPerByte*r.logBytes) {
		r.fail(fmt.Errorf("a log of %d bytes counts as %d bytes of memory", r.logBytes, memory))
	}
	if err := r.restart(); err != nil {
		r.fail(err)
	}
	r.compare("/v1/contexts/" + id + "?state=true&edits=true&stale_thinking=true")
	r.compare("/v1/contexts/" + id + "/context" + windowQuery)
	r.replayEvents(id)
}

// restart compares the snapshots of the replicas, and restarts the restless one.
func (r *Run) restart() error {
	index := uint64(len(r.Log))
	snapshot := r.restless.snapshot(index)
	if r.Spilled == 0 && !bytes.Equal(snapshot, r.steady.snapshot(index)) {
		return errors.New("the replicas have different states")
	}
	if err := r.restless.restart(snapshot); err != nil {
		return err
	}
	r.restless.spill()
	r.Spilled = len(r.restless.spilled)
	return nil
}

// compare reads a path from both replicas, whose responses must be equal.
func (r *Run) compare(path string) {
	request := unusual.Request{Method: http.MethodGet, Path: path}
	_, a := r.send(r.apis[0], request)
	_, b := r.send(r.apis[1], request)
	if r.failed == nil && !bytes.Equal(a, b) {
		r.Requests = append(r.Requests, request)
		r.fail(fmt.Errorf("the replicas have different responses:\n%s", difference(a, b)))
	}
}

// difference returns the parts of a and b around the first byte that differs.
func difference(a, b []byte) string {
	const around = 300
	at := 0
	for at < min(len(a), len(b)) && a[at] == b[at] {
		at++
	}
	from := max(at-around, 0)
	return fmt.Sprintf("%s\n%s", a[from:min(at+around, len(a))], b[from:min(at+around, len(b))])
}

// replayEvents reads all events of a context, as a stream from version 0 does.
func (r *Run) replayEvents(id string) {
	var v state.View
	if r.failed != nil || r.restless.Read([]byte(id), &v) != state.CodeOK {
		return
	}
	// A version has an edit, a gap, a compaction and a context event beside its messages.
	most := v.Last + 4*v.Version + 2
	var cursor state.Cursor
	var event []byte
	for range most + 1 {
		var more bool
		if event, _, more = v.NextEvent(event[:0], &cursor, false); !more {
			return
		}
	}
	r.fail(fmt.Errorf("the stream has more than %d events, the last being %s", most, event))
}

func (r *Run) fail(err error) { r.failed = cmp.Or(r.failed, err) }

// Close ends the run, and returns its first violation.
func (r *Run) Close() error {
	logged := r.apis[0].Close() + r.apis[1].Close()
	if r.failed != nil && logged != "" {
		return fmt.Errorf("%w\n%s", r.failed, logged)
	}
	return r.failed
}
