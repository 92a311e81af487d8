package ladder

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

const (
	// MaxClientFiles bounds the files of a ClientCall.
	MaxClientFiles = 10_000
	// maxClientBody bounds the part of ClientError.Body that is read.
	maxClientBody = 4 * MaxErrorText
)

// ClientCall is a model call of an adapter. Its messages are objects of a framework, which the
// application may have changed. So the adapter lists their files, and only those can be left out.
type ClientCall struct {
	Model      string       `json:"model"`
	IsDownload bool         `json:"download"`
	Files      []ClientFile `json:"files"`
	// Rungs are those of the window's record.
	Rungs Rungs `json:"rungs"`
	// State is that of the previous Advice for this call, if there was one.
	State *Descent `json:"state"`
	// Error is nil before the first call.
	Error *ClientError `json:"error"`
}

// ClientFile is a File whose Part may lack its long texts, or be missing.
type ClientFile struct {
	Digest string          `json:"digest"`
	Age    Age             `json:"age"`
	Part   json.RawMessage `json:"part"`
}

// ClientError is an exception of the client's SDK.
type ClientError struct {
	Status int `json:"status"`
	// Body is that of the provider's response, or only its error object.
	Body string `json:"body"`
	// Message has a line with the class and the message of the exception, and of each of its causes.
	Message string `json:"message"`
}

// Advice describes the next call.
type Advice struct {
	// LeaveOut has the indexes of the files that get a note.
	LeaveOut []int `json:"leave_out"`
	// Rungs belong in the record if that call succeeds.
	Rungs Rungs   `json:"rungs,omitempty"`
	State Descent `json:"state"`
}

// IsTooLarge reports whether the call, or the state that the client has sent back, has too many files.
func (c *ClientCall) IsTooLarge() bool {
	if c.State == nil {
		return len(c.Files) > MaxClientFiles
	}
	isTooLarge := func(r Rung) bool { return len(r.Files) > maxFiles+MaxClientFiles || len(r.Fields) > maxFields }
	return len(c.Files) > MaxClientFiles || slices.ContainsFunc([]Rung{c.State.Rung, c.State.Base, c.State.Earlier}, isTooLarge)
}

// Advise returns nil if the client should give up.
func (c *ClientCall) Advise(now time.Time) *Advice {
	model := c.Model
	if c.IsDownload {
		model = "downloads for " + model
	}
	d := Start(c.Rungs, model, now)
	if c.State != nil {
		d = *c.State
	}
	call := &Call{IsDownload: c.IsDownload}
	for _, f := range c.Files {
		call.Files = append(call.Files, File{ID: IDOf(f.Digest), Age: f.Age, Part: jsonscan.ParseFields(f.Part)})
	}
	leftOut := func(r Rung) []int {
		indexes := []int{}
		for i, f := range call.Files {
			if r.LeavesOut(f) {
				indexes = append(indexes, i)
			}
		}
		return indexes
	}
	call.Apply = func(r Rung) (uint32, error) { return uint32(IDOf(fmt.Sprint(leftOut(r)))), nil }
	if c.Error != nil {
		call.Sum, _ = call.Apply(d.Rung)
		if found, _ := d.Next(c.Error.read(), call); !found {
			return nil
		}
	}
	return &Advice{LeaveOut: leftOut(d.Rung), Rungs: d.Accepted(c.Rungs, d.Rung.Needed(call.Files), now), State: d}
}

func (c *ClientError) read() *Error {
	e := ReadError(c.Status, []byte(c.Body[:min(len(c.Body), maxClientBody)]))
	if e.object == nil { // OpenAI's SDKs keep only that object
		e.object = e.body
	}
	e.text += "\n" + c.Message[:min(len(c.Message), MaxErrorText)]
	return e
}
