// Package turn is the part of the gateway that runs on the leader of a context's shard: the lock
// that orders turns, and the comparison of a resent history with the stored one. It also defines
// the three internal calls that the gateway makes to the leader, which httpd serves:
//
//	POST   /v1/contexts/{id}/turns/{key}   take the lock, and render the window with the input
//	GET    /v1/contexts/{id}/turns/{key}   take or renew the lock, and return the State
//	DELETE /v1/contexts/{id}/turns/{key}   release the lock
//
// Only in-process and forwarded requests reach them. Nodes of different versions exchange these
// bodies, so fields may be added but not changed.
package turn

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"

	"github.com/fastpaca/context-store/internal/buffers"
	"github.com/fastpaca/context-store/store/turn/record"
	"github.com/fastpaca/context-store/window"
)

// MaxInput bounds the new messages of a turn that continues the stored window. They share one write
// of at most 1000 messages with the reply. A request with more is itself what the model reads.
const MaxInput = 900

// Mode says who owns the history of a conversation.
type Mode string

// The modes. The zero value is Auto too.
const (
	// Auto finds out from each request.
	Auto Mode = "auto"
	// Append leaves the history to the store: all messages of a request are new.
	Append Mode = "append"
	// Record leaves it to the client: the model reads the request, and the store keeps a copy.
	Record Mode = "record"
)

// ParseMode reads the name of a mode.
func ParseMode(name string) (Mode, error) {
	mode := Mode(name)
	if mode != Auto && mode != Append && mode != Record {
		return "", errors.New("must be auto, append or record")
	}
	return mode, nil
}

// ModeInfix precedes the key in the POST of a turn that an older leader would store wrongly, since
// it ignores Request.Mode.
const ModeInfix = "mode/"

// GuardParameter is the precondition of each write of a turn: the State.Incarnation of its context.
// The routes of an import accept it from clients too. An older leader ignores it.
const GuardParameter = "if_incarnation"

// Guard returns the query with that precondition. It is empty for a context that does not exist.
func Guard(incarnation string) string {
	if incarnation == "" {
		return ""
	}
	return "?" + GuardParameter + "=" + incarnation
}

// Request begins a turn.
type Request struct {
	// Format, Budget, Cache and KeepThinking are the parameters of a window. Without a Format no
	// window is returned.
	Format       string
	Budget       uint64
	Cache        bool
	KeepThinking bool
	// Limit is the most tokens, by our count, to which the whole request is cut for its model, or
	// 0. A request of the mode Record is left alone up to Capacity. Unlike Budget they fail no
	// request: the provider has the last word.
	Limit, Capacity uint64
	// Measure asks for Window.Estimate even if the request obviously fits.
	Measure bool
	// Shorten lets the tool results of the newest step be shortened if that exceeds Capacity.
	Shorten bool
	// Whole forbids any cut.
	Whole bool
	// New are the settings that the context will get if it does not exist. With MustExist, the
	// response for such a context has only the State.
	New       Defaults
	MustExist bool

	// Mode is empty if the caller is of an earlier release, which always needs Window.Fields.
	Mode Mode
	// Own makes the model read the messages of the request, whatever is stored.
	Own bool
	// Partial says that Input lacks the beginning of the request, so the model cannot read that.
	Partial bool
	// Extends accepts only a request that continues the end of the context. Any other is a
	// Window.Side.
	Extends bool
	// Aside makes the request a Window.Side if the context is busy.
	Aside bool
	// Linked says that the context holds a side thread, which starts at the index From of Input.
	// Shortened says that Input then lacks the messages that were purged in its parent.
	Linked, Shortened bool
	From              int
	// Forgotten is the Window.Forgotten of its parent.
	Forgotten int
	// Seeks says that the side thread may be in another linked context. The request is then a
	// Window.Side unless this one has a part of it.
	// With SeeksPurges, that part must be a purged message.
	Seeks, SeeksPurges bool
	// Repairs says that the caller will store the messages as Storable returns them.
	Repairs bool
	// Tools says that the model may call tools.
	Tools bool

	// After is the seq of the message that the turn continues from, or 0 for the newest. With it,
	// all of Input is new.
	After uint64
	// ReadOnly takes no lock, because the turn will not be stored.
	ReadOnly bool
	// Retry says that the client has sent this request before, and Digest identifies it.
	Retry  bool
	Digest uint64
	// Overlapped says that the request had to wait for another turn.
	Overlapped bool

	// Overhead is the JSON that the model reads beside the messages, such as tool definitions.
	Overhead []byte `json:"-"`
	// Instructions are system messages that precede the window.
	Instructions [][]byte `json:"-"`
	// Input are the messages of the request: new ones, perhaps after a copy of the history.
	Input [][]byte `json:"-"`
}

// Defaults replace those of the server for a context that a turn creates. Zero values do not.
type Defaults struct {
	TokenBudget  uint64
	BudgetPolicy bool
	Estimator    string
}

// State is what a turn needs to know about its context.
type State struct {
	// Busy says that another turn has the lock. Held says that this turn has had it since its POST.
	Busy, Held bool
	// Incarnation differs between contexts that had the same id. It is empty if there is none.
	Incarnation string
	Version     uint64
	LastSeq     uint64
	// Anchor is the place of the newest live message, or 0. A GET returns its parameter "anchor"
	// instead, or 0 if that place has no message any more.
	Anchor uint64
}

// Window is the result of a Request.
type Window struct {
	State
	// First is the index of the first message of Request.Input that is not stored yet.
	First int
	// Cut is the place from which the turn replaces the live view, or 0.
	Cut uint64
	// Fork says that the turn cannot continue in this context. Kept is then the number of
	// messages up to Request.After.
	Fork bool
	Kept uint64
	// Overlapped is Request.Overlapped, or that of a failed attempt.
	Overlapped bool
	// Retry is Request.Retry, unless the earlier attempt is known to have stored nothing.
	Retry bool

	// KnowsEstimator says that the leader accepts the estimator of Request.New.
	KnowsEstimator bool

	// Side says that the request does not continue the context. The lock is free again, and only
	// State, First, Purged, Merged and Forgotten are set.
	Side bool
	// Forgotten counts the purged messages whose copies the request may have, unrecognized.
	Forgotten int
	// Unseen says that a request of the mode Record has a reply that the context lacks.
	Unseen bool
	// Displaces says that the live view holds a side request, which the turn replaces.
	Displaces bool
	// Purged are the indexes in Request.Input of the copies of purged messages, in ascending order.
	Purged []int
	// Merged is the result of FindMerged.
	Merged map[int]int `json:",omitempty"`
	// Own says that the model reads the messages of the request. With AsSent it reads all of them,
	// and there are no Fields.
	Own, AsSent bool
	// Adds says that the provider may accept the request although it rejects the window. That
	// has messages or reasoning that a resent history has left out, or lacks messages of the
	// request.
	Adds bool

	// UsedTokens are those of the window, as its context calibrates them.
	UsedTokens uint64
	// Estimate is our own count of the whole request, or 0 if it was not needed. Beside is the
	// part of it that is not in the window, such as tools.
	Estimate, Beside uint64
	// Truncated counts the messages that the model does not get, and that no summary covers.
	Truncated int
	// Record says which messages the model gets. It is nil if the turn gets no record.
	Record *record.Pending `json:",omitempty"`
	// Fields are the rendered window: "messages":[...], perhaps after "system".
	Fields []byte `json:"-"`

	selected *window.Window // on the leader, in place of Fields; nil if there are none
}

// HasPurged reports whether the request has the copy of a purged message.
func (w *Window) HasPurged() bool { return len(w.Purged)+len(w.Merged) > 0 }

// Unpurged returns the messages of Request.Input from an index on, without those in Purged and the
// blocks in Merged.
func (w *Window) Unpurged(input [][]byte, from int) (kept [][]byte) {
	for i := from; i < len(input); i++ {
		if _, purged := slices.BinarySearch(w.Purged, i); !purged {
			kept = append(kept, withoutBlocks(input[i], w.Merged[i]))
		}
	}
	return kept
}

var errMalformed = errors.New("the body of a turn is malformed")

// Encode returns the body of a POST. It has one line each for the scalar fields, the overhead and
// every message, and an empty line after the instructions. So the leader finds the last messages of
// a long history without parsing it. The caller may give the result to buffers.Recycle.
func (r *Request) Encode() []byte {
	head, _ := json.Marshal(r) // it has only numbers and strings
	lines := slices.Concat([][]byte{head, r.Overhead}, r.Instructions, [][]byte{nil}, r.Input)
	size := len(lines)
	for _, line := range lines {
		size += len(line)
	}
	body := buffers.Sized(size)
	for _, line := range lines {
		if bytes.IndexByte(line, '\n') >= 0 { // in JSON that is white space
			line = bytes.ReplaceAll(line, []byte{'\n'}, []byte{' '})
		}
		body = append(body, line...)
		body = append(body, '\n')
	}
	return body[:len(body)-1]
}

// DecodeRequest is the inverse of Encode. The result refers to body.
func DecodeRequest(body []byte) (r Request, err error) {
	lines := bytes.Split(body, []byte{'\n'})
	if len(lines) < 3 || json.Unmarshal(lines[0], &r) != nil {
		return r, errMalformed
	}
	r.Overhead, lines = lines[1], lines[2:]
	end := slices.IndexFunc(lines, func(line []byte) bool { return len(line) == 0 })
	if end < 0 {
		return r, errMalformed
	}
	r.Instructions, r.Input = lines[:end], lines[end+1:]
	return r, nil
}

// AppendTo appends the response to a POST or GET: one line for w, and then the Fields.
func (w *Window) AppendTo(dst []byte) []byte {
	head, _ := json.Marshal(w) // it has only numbers and strings
	dst = append(append(dst, head...), '\n')
	if w.selected == nil {
		return dst
	}
	return w.selected.AppendMessages(dst)
}

// Size returns about the bytes of the Fields. Rendered messages are mostly smaller than stored ones.
func (w *Window) Size() (size int) {
	if w.selected != nil {
		w.selected.Each(func(json []byte) { size += len(json) })
	}
	return size
}

// DecodeWindow reads the response to a POST or GET. The result refers to body.
func DecodeWindow(body []byte) (w Window, err error) {
	head, fields, ok := bytes.Cut(body, []byte{'\n'})
	if !ok || json.Unmarshal(head, &w) != nil {
		return w, errMalformed
	}
	w.Fields = fields
	return w, nil
}
