package client

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode/utf16"
)

const (
	ownerHeader   = "X-Fastpaca-Owner"
	checkedHeader = "X-Fastpaca-Owner-Checked"
)

// earlyStatuses are errors that a proxy may send, or a node before it reads ownerHeader. They say
// nothing of a conversation.
var earlyStatuses = []int{
	http.StatusUnauthorized, http.StatusForbidden, http.StatusRequestTimeout, http.StatusRequestEntityTooLarge,
	http.StatusTooManyRequests, http.StatusRequestHeaderFieldsTooLarge,
}

// Owner is the metadata that names a user, such as Owner{"user": "u7"}.
type Owner map[string]any

// actingFor is the part of a Client that ForOwner sets.
type actingFor struct {
	root   *Client // has the connections, caches and limits
	header string  // the value of ownerHeader
	fault  error   // of the owner
}

// ForOwner returns a client for which the store has only the conversations of one user.
// A new conversation gets the owner as metadata, and another user's fails with [ErrNotFound].
// If a value is missing, every call fails.
//
// It shares the connections, caches and limits of c, so make one for each request. A further
// ForOwner adds fields, and cannot change one.
func (c *Client) ForOwner(owner Owner) *Client {
	header, err := encodeOwner(owner, c.owner.header)
	return &Client{
		Addr: c.Addr, Key: c.Key, Timeout: c.Timeout, NoRetry: c.NoRetry, HTTPClient: c.HTTPClient, Logger: c.Logger,
		WindowCacheBytes: c.WindowCacheBytes, silence: c.silence,
		owner: actingFor{root: c.root(), header: header, fault: cmp.Or(c.owner.fault, err)},
	}
}

// root returns the client whose state c shares, which is c itself without ForOwner.
func (c *Client) root() *Client { return cmp.Or(c.owner.root, c) }

// encodeOwner returns the value of ownerHeader for an owner and the fields of an earlier value. It is
// ASCII, which every proxy passes on unchanged.
func encodeOwner(owner map[string]any, earlier string) (string, error) {
	fields, err := withOwner(owner, json.RawMessage(cmp.Or(earlier, "{}")))
	if err != nil {
		return "", errors.Join(errors.New("fastpaca: ForOwner needs a user, and cannot change the one that a client has"), err)
	}
	text, err := json.Marshal(fields)
	var header strings.Builder
	for _, unit := range utf16.Encode([]rune(string(text))) {
		if unit <= '~' {
			header.WriteByte(byte(unit))
		} else {
			fmt.Fprintf(&header, `\u%04x`, unit)
		}
	}
	return header.String(), err
}

// rejectTransfer fails if metadata has another value for an owner's field that Get or GetOrCreate has
// added. The server would overrule that value, so the transfer would succeed without any effect.
func (c *Conversation) rejectTransfer(metadata ...any) error {
	owned := c.owned.Load()
	if owned == nil {
		return nil
	}
	added := owned.ownerFields()
	// The owner of a client only overrules, since back ends pass their browsers' metadata through it.
	for name := range c.origin.ownerFields() {
		delete(added, name)
	}
	for _, one := range metadata {
		fields, _ := jsonFields(one) // the request reports malformed metadata
		for name, value := range added {
			if other, ok := fields[name]; ok && filterText(other) != filterText(value) {
				return fmt.Errorf("fastpaca: a Conversation from Get or GetOrCreate cannot change its owner's %q; "+
					"to give a chat to another user, use a client without an owner", name)
			}
		}
	}
	return nil
}

// ownerFields returns the fields from ForOwner, or nil.
func (c *Client) ownerFields() map[string]json.RawMessage {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal([]byte(c.owner.header), &fields) // the header is empty without an owner
	return fields
}

// requireChecked returns an error unless a response confirms ownerHeader, or is an error that needs no
// confirmation.
func (c *Client) requireChecked(node string, resp *http.Response) error {
	status := resp.StatusCode
	isExempt := status/100 == 3 || status >= http.StatusInternalServerError || slices.Contains(earlyStatuses, status)
	if c.owner.header == "" || isExempt || resp.Header.Get(checkedHeader) == "true" {
		return nil
	}
	// The response's own status could pass for a missing conversation, or for a reason to retry.
	return &Error{Status: http.StatusNotImplemented, Message: node + " did not check the owner; upgrade the server, " +
		"and let proxies pass " + ownerHeader + " and " + checkedHeader + " on"}
}
