package tests

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
)

// During a rolling upgrade, the list of an owner may reach a node that lacks its default order.
func TestListOfAnOwnerOnANodeWithoutItsOrder(t *testing.T) {
	orders := make(chan string, 3)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		order := r.URL.Query().Get("order")
		orders <- order
		w.Header().Set("Content-Type", "application/json")
		if order == "-last_message_at" {
			w.WriteHeader(http.StatusBadRequest)
			io.WriteString(w, `{"error":"invalid_query","message":"parameter \"order\" must be updated_at, created_at or id"}`)
			return
		}
		io.WriteString(w, `{"contexts":[{"id":"c"}],"next_cursor":null}`)
	}))
	defer node.Close()
	c := &client.Client{Addr: node.URL}

	opts := &client.ListOptions{Owner: client.Owner{"user": "u7"}}
	page, err := c.ConversationsPage(t.Context(), opts)
	require.NoError(t, err)
	require.Len(t, page.Conversations, 1)
	require.Equal(t, []string{"-last_message_at", "-updated_at"}, []string{<-orders, <-orders})

	opts.Order = "-last_message_at"
	_, err = c.ConversationsPage(t.Context(), opts)
	require.ErrorContains(t, err, "order", "an order that the caller has named is not replaced")
}
