package client

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
)

// pin ties the writes of a Conversation to the one whose owner it has checked. A reply takes long,
// and meanwhile the conversation may be purged and its id go to another user. So each write names the
// incarnation.
type pin struct {
	incarnation string
	// owner is the one that was checked. A later conversation with the id is written too, unless it
	// names another.
	owner map[string]any
}

// described is an Info with its incarnation, which is empty unless the request has asked for it.
type described struct {
	Info
	Incarnation string `json:"incarnation"`
}

// describe sends a request that returns the conversation.
func (c *Conversation) describe(ctx context.Context, r Request, withIncarnation bool) (*described, error) {
	if withIncarnation {
		r = r.withParameter("incarnation", "true")
	}
	d := &described{}
	if err := c.client.call(ctx, r, d, "last_seq"); err != nil {
		return nil, err
	}
	return d, nil
}

// pinTo ties c to a conversation that has passed the check for owner.
func (c *Conversation) pinTo(d *described, owner map[string]any) {
	if d.Incarnation == "" {
		c.pin.Store(nil)
		return
	}
	c.pin.Store(&pin{incarnation: d.Incarnation, owner: maps.Clone(owner)})
}

// callPinned is Client.call for a write, with the precondition if c is pinned.
func (c *Conversation) callPinned(ctx context.Context, r Request, out any, fields ...string) error {
	pinned := c.pin.Load()
	if pinned == nil {
		return c.client.call(ctx, r, out, fields...)
	}
	err := c.client.call(ctx, r.withParameter("if_incarnation", pinned.incarnation), out, fields...)
	if !errors.Is(err, ErrNotFound) {
		return err
	}

	successor, readErr := c.describe(ctx, Request{Path: c.path()}, true)
	isMissing := errors.Is(readErr, ErrNotFound)
	creates := r.Query.Has("create") || r.Method == http.MethodPut && r.Path == c.path()
	switch {
	case isMissing && creates:
		c.pin.Store(nil)
		return c.client.call(ctx, r, out, fields...)
	case isMissing:
		return err // the pin stays, since another user may still get the id
	case readErr != nil:
		return readErr
	case successor.namesAnother(pinned.owner):
		return notOwned()
	}
	c.pinTo(successor, pinned.owner)
	return c.client.call(ctx, r.withParameter("if_incarnation", successor.Incarnation), out, fields...)
}

// withParameter returns r with one more parameter. An empty value adds none.
func (r *Request) withParameter(name, value string) Request {
	with := *r
	if value == "" {
		return with
	}
	with.Query = url.Values{name: {value}}
	maps.Copy(with.Query, r.Query)
	return with
}
