package inputs

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/httpd"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/fastpaca/context-store/store/turn"
	"github.com/fastpaca/context-store/tokenize"
)

// API is the HTTP API over a store, without a socket.
type API struct {
	server    *httpd.Server
	transport core.Transport
	logger    *ops.Logger
	log       bytes.Buffer
}

// NewAPI returns the API of a store. It calls only the methods of store that the generator's
// requests need.
func NewAPI(store httpd.Store) *API {
	counter, err := tokenize.New("chars:4")
	if err != nil {
		panic(err) // the name is valid
	}
	a := &API{}
	a.logger = ops.NewLogger(&a.log, ops.LevelError)
	a.server = httpd.New(httpd.Config{Store: store, Counter: counter, Logger: a.logger, Sealer: turn.NewSealer("a secret")})
	a.transport = a.server.Transport(access.Principal{Role: access.Admin})
	return a
}

// Send serves a request on the caller's goroutine.
func (a *API) Send(r unusual.Request) (status int, body []byte) {
	response, err := a.transport.Do(context.Background(), core.Request{Method: r.Method, Target: r.Path, Body: []byte(r.Body)})
	if err != nil {
		panic(err) // there is no network
	}
	return response.Status, response.Body
}

// Close stops the server, and returns the errors that it has logged, such as the stack of a panic.
func (a *API) Close() (log string) {
	_ = a.server.Shutdown(context.Background()) // it has no listener
	a.logger.Close()
	return a.log.String()
}

// RoundTrip sends a request to the server at base.
func RoundTrip(transport http.RoundTripper, base string, r unusual.Request) (status int, body []byte, err error) {
	request, err := http.NewRequest(r.Method, base+r.Path, strings.NewReader(r.Body))
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := transport.RoundTrip(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	return response.StatusCode, body, err
}
