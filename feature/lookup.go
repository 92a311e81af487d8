package feature

import "net/url"

// LastStepParameter makes an in-process read of a message by its id return only the last step of a run,
// which has the seq and the role of the whole. An older leader ignores it.
const LastStepParameter = "last_step"

// LookupPath returns the path, below a context, that finds a message by its id without joining a run.
func LookupPath(id string) string {
	return "/messages/" + url.PathEscape(id) + "?" + LastStepParameter + "=true"
}
