package testnode

import (
	"sync/atomic"
)

// StoreCall is a call that a feature, or the server itself, makes to the store.
type StoreCall struct{ Method, Target, Key, Body string }

// observer has the function that BeforeStoreCall has set.
type observer struct {
	before atomic.Pointer[func(StoreCall)]
}

func (o *observer) observe(method, target, key, body []byte) {
	if before := o.before.Load(); before != nil {
		(*before)(StoreCall{string(method), string(target), string(key), string(body)})
	}
}

// BeforeStoreCall runs before ahead of each call on any node. The call waits for it, so a test can
// make something happen between two steps of a feature. Calls may be concurrent.
func (c *Cluster) BeforeStoreCall(before func(StoreCall)) { c.calls.before.Store(&before) }
