// Package coretest has a scripted store, for the cases that a test cannot cause on a whole node.
package coretest

import (
	"bytes"
	"context"
	"net/http"

	"github.com/fastpaca/context-store/feature/core"
)

// Script returns the status and the body of the response to a request.
type Script func(*http.Request) (status int, body string)

// Do implements core.Transport.
func (s Script) Do(ctx context.Context, r core.Request) (core.Response, error) {
	request, err := http.NewRequestWithContext(ctx, r.Method, r.Target, bytes.NewReader(r.Body))
	if err != nil {
		return core.Response{}, err
	}
	status, body := s(request)
	return core.Response{Status: status, Body: []byte(body)}, nil
}

// Store returns the store that the script serves.
func (s Script) Store() core.Store { return core.New(s) }
