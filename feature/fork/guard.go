package fork

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
)

// GuardParameter is the precondition of each write to a copy. It is not part of the API.
const GuardParameter = "if_fork"

// updateTries bounds the attempts of a write that meets others, such as those of a node that makes
// the same copy.
const updateTries = 10

var (
	// errComplete means that another node has completed the copy, which may be in use.
	errComplete = errors.New("the copy is complete")
	// errReplaced means that the id no longer belongs to the copy that this job began with.
	errReplaced = errors.New("the copy was replaced")
)

// guard identifies one incarnation of an incomplete copy.
func guard(createdMs int64, copying string) string {
	return strconv.FormatInt(createdMs, 10) + "." + copying
}

// GuardHolds reports whether a context is the incomplete copy that a GuardParameter names.
func GuardHolds(parameter string, createdMs int64, metadata []byte) bool {
	var there copied
	if json.Unmarshal(metadata, &there.Metadata) != nil || !there.incomplete() {
		return false
	}
	return parameter == guard(createdMs, there.text(forkCopying))
}

// send writes to a path below the copy, unless that was completed or replaced.
func (c *copier) send(method, below string, body []byte) ([]byte, error) {
	separator := "?"
	if strings.Contains(below, "?") {
		separator = "&"
	}
	below += separator + GuardParameter + "=" + url.QueryEscape(guard(c.began.Created.UnixMilli(), c.began.text(forkCopying)))
	text, err := feature.Call(c.jobs.ctx, c.store, method, feature.ContextPath(c.want.ID, below), body)
	var rejected *client.Error
	if !errors.As(err, &rejected) || rejected.Status != http.StatusConflict && rejected.Status != http.StatusServiceUnavailable {
		return text, err
	}
	// The copy shows whether the precondition has failed, or the write itself.
	_, changed := c.progress()
	if changed == errComplete || changed == errReplaced {
		return nil, changed
	}
	return nil, err
}

// update sends a write whose body has a version of the copy, or its length. The leader checks the
// GuardParameter before the write has its place in the log, and the version covers the time in
// between. body returns nil if there is nothing to write.
func (c *copier) update(method, below string, body func(there *copied) []byte) ([]byte, error) {
	for range updateTries {
		there, err := c.progress()
		if err != nil {
			return nil, err
		}
		text := body(there)
		if text == nil {
			return nil, nil
		}
		text, err = c.send(method, below, text)
		if !errors.Is(err, client.ErrConflict) {
			return text, err
		}
	}
	return nil, unavailable("the fork keeps changing while it is being created; send the same request again")
}

// progress returns the incomplete copy as it is now, or else errComplete or errReplaced.
func (c *copier) progress() (*copied, error) {
	there, err := c.readTarget()
	switch {
	case err != nil:
		return nil, err
	case there == nil || !there.isOf(c.source) || !there.Created.Equal(c.began.Created):
		return nil, errReplaced
	case !there.incomplete():
		return nil, errComplete
	}
	return there, nil
}
