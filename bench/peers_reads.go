package main

import (
	"fmt"
	"net/http"

	"github.com/fastpaca/context-store/bench/load"
)

const (
	lastPrefix  = "last"
	lastHistory = 100 // messages of each conversation

	windowMessages = 50
	readConns      = 64
)

// lastMessages measures reads of the last 50 messages of 256 conversations. The floor answers with
// the bytes of ours. Those of Redis are fewer: it returns the messages as they came.
func lastMessages(b *bench) (c comparison, err error) {
	floor, err := b.startFloor()
	if err != nil {
		return c, err
	}
	one, err := b.startOurs("")
	if err != nil {
		return c, err
	}
	three, err := b.startCluster(b.share())
	if err != nil {
		return c, err
	}
	redis, err := b.startRedis()
	if err != nil {
		return c, err
	}
	if err := b.fillRedis(redis.server); err != nil {
		return c, err
	}
	redis.plan = redisReads
	for _, s := range []*server{three, one} {
		body, err := b.fillLast(s)
		if err != nil {
			return c, err
		}
		if err := b.answerWith(floor, http.StatusOK, body); err != nil {
			return c, err
		}
	}
	c = comparison{[]int{readConns}, []*rival{
		{server: floor, name: "floor", plan: lastPlan(floor)},
		{server: one, name: nameOurs, plan: lastPlan(one)},
		{server: three, name: nameCluster, plan: lastPlan(three)},
		redis,
	}}
	if err := b.takeTurns("reads", 0.16, c); err != nil {
		return c, err
	}
	b.showRivals(fmt.Sprintf("The last %d messages of %d conversations", windowMessages, appendContexts), c)
	return c, nil
}

// fillLast gives ours its conversations and returns the answer for one, which it has checked.
func (b *bench) fillLast(s *server) ([]byte, error) {
	if err := b.putContexts(s, lastPrefix, appendContexts, appendConfig); err != nil {
		return nil, err
	}
	if err := b.fill(s, lastPrefix, appendContexts, lastHistory, 1, 8); err != nil {
		return nil, err
	}
	body, err := b.call(s, http.MethodGet, lastPath(0), nil, http.StatusOK)
	if err != nil {
		return nil, err
	}
	if err := checkRun(body, lastHistory-windowMessages+1, windowMessages); err != nil {
		return nil, fmt.Errorf("GET %s: %w", lastPath(0), err)
	}
	return body, nil
}

func lastPath(i int) string {
	return fmt.Sprintf("%s/tail?limit=%d", contextPath(contextID(lastPrefix, i)), windowMessages)
}

func lastPlan(s *server) func(conns int) load.Plan {
	var requests [][]byte
	for i := range appendContexts {
		requests = append(requests, request(s.Addr, http.MethodGet, lastPath(i), nil))
	}
	return func(conns int) load.Plan {
		return load.Plan{Conns: conns, Status: http.StatusOK, Requests: requests}
	}
}
