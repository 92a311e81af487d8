package client

import (
	"context"
	"encoding/json"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// rejectOtherOwner fails if the conversation names another owner. One that lacks a field only causes
// a warning, because programs share their WriteOptions with calls for such conversations.
func (c *Conversation) rejectOtherOwner(ctx context.Context, owner map[string]any) error {
	if _, err := withOwner(owner, nil); err != nil {
		return err
	}
	info, err := c.Info(ctx)
	if err != nil {
		return err
	}
	stored, err := jsonFields(info.Metadata)
	if err != nil {
		return err
	}
	for name, value := range owner {
		if stored[name] == nil || string(stored[name]) == "null" {
			c.client.warnDropped("Settings.Owner."+name, "a conversation lacks this field, so every user gets in; add it with PatchMetadata")
		} else if !info.hasOwner(map[string]any{name: value}) {
			return notOwned()
		}
	}
	return nil
}

// namesAnother reports whether the metadata has a field of the owner with another value.
func (i *Info) namesAnother(owner map[string]any) bool {
	for name, value := range owner {
		isAbsent := i.has(map[string]any{name: nil})
		if !isAbsent && !i.hasOwner(map[string]any{name: value}) {
			return true
		}
	}
	return false
}

// hasOwner reports whether the metadata has all fields of the owner. An integer equals its decimal
// string, as in the filter of a list.
func (i *Info) hasOwner(owner map[string]any) bool {
	var stored map[string]json.RawMessage
	if json.Unmarshal(i.Metadata, &stored) != nil {
		return false
	}
	for name, value := range owner {
		encoded, err := json.Marshal(value)
		if err != nil {
			return false
		}
		// Integers are compared as text, because ids above 2^53 can share a float64.
		want, have := jsonscan.Decimal(encoded), jsonscan.Decimal(stored[name])
		same := want == have
		if want == "" || have == "" {
			same = i.has(map[string]any{name: value})
		}
		if !same {
			return false
		}
	}
	return true
}
