package fork

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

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

// GuardHolds reports whether a context is the incomplete copy that a core.ForkParameter names.
func GuardHolds(parameter string, createdMs int64, metadata []byte) bool {
	marks := jsonscan.ParseFields(metadata)
	return marks.Get(core.ForkCopying) != nil && parameter == guard(createdMs, marks.Text(core.ForkCopying))
}

// guarded returns the copy for a write, which fails once that was completed or replaced.
func (c *copier) guarded() core.Chat {
	return c.fork.IfFork(guard(c.began.CreatedAt.UnixMilli(), c.began.marks.Text(core.ForkCopying)))
}

// explain returns errComplete or errReplaced if that is why such a write has failed, and otherwise err.
func (c *copier) explain(err error) error {
	var rejected *client.Error
	if !errors.As(err, &rejected) || rejected.Status != http.StatusConflict && rejected.Status != http.StatusServiceUnavailable {
		return err
	}
	// The copy shows whether the precondition has failed, or the write itself.
	_, changed := c.progress()
	if changed == errComplete || changed == errReplaced {
		return changed
	}
	return err
}

// update makes a guarded write that also has a version of the copy, or its length, as a precondition.
// The leader checks the guard before the write has its place in the log, and the version covers the
// time in between.
func (c *copier) update(write func(there *copied) error) error {
	for range updateTries {
		there, err := c.progress()
		if err != nil {
			return err
		}
		if err := c.explain(write(there)); !errors.Is(err, client.ErrConflict) {
			return err
		}
	}
	return unavailable("the fork keeps changing while it is being created; send the same request again")
}

// progress returns the incomplete copy as it is now, or else errComplete or errReplaced.
func (c *copier) progress() (*copied, error) {
	there, err := c.readTarget()
	switch {
	case err != nil:
		return nil, err
	case there == nil || !there.isOf(c.source.ID) || !there.CreatedAt.Equal(c.began.CreatedAt):
		return nil, errReplaced
	case !there.incomplete():
		return nil, errComplete
	}
	return there, nil
}
