package httpd

import (
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard/state"
)

// Fallback for 0.12, whose leaders reject the order last_message_at. Leaders get the order updated_at
// and messageParameter, which 0.12 ignores. The result is the same: while such a node is in the
// cluster, the state machine is older than state.RulesDefaults, and the two times are equal.

// messageParameter turns the order updated_at of a forwarded list into last_message_at.
const messageParameter = "_by_message"

// leaderOrder returns the value of the parameter order that the leaders get.
func (f *listFilter) leaderOrder() string {
	return strings.Replace(f.order, orders[state.ByMessage], orders[state.ByUpdated], 1)
}

// orderPairs returns the parameters that tell a leader the order.
func (f *listFilter) orderPairs() []string {
	pairs := []string{"order=" + f.leaderOrder()}
	if f.Order == state.ByMessage {
		pairs = append(pairs, messageParameter+"=true")
	}
	return pairs
}

// readLeaderOrder is the counterpart of orderPairs, for a forwarded request.
func (f *listFilter) readLeaderOrder(ctx *fasthttp.RequestCtx) {
	if ctx.QueryArgs().Has(messageParameter) {
		f.Order = state.ByMessage
	}
}
