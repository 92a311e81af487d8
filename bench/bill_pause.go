package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

const (
	// shownPause is the shortest pause that the node gets to see. No rule reads one below five minutes.
	shownPause = 4 * time.Minute
	// copiedAtOnce keeps a page of a recording within the limit of a request.
	copiedAtOnce = 100
)

// afterPause returns a copy of a context in which each message is older by the pause. The gateway
// stores the present time, so this is how a replay waits.
func (r *billRun) afterPause(id string, pause time.Duration) (copyID string, _ error) {
	state, err := r.b.call(r.s, http.MethodGet, contextPath(id)+"?state=true&stale_thinking=true", nil, http.StatusOK)
	if err != nil {
		return "", err
	}
	copyID = contextID("bill", r.nextID())
	if _, err := r.b.call(r.s, http.MethodPut, contextPath(copyID), []byte("{}"), http.StatusCreated); err != nil {
		return "", err
	}
	for from := uint64(1); from > 0; {
		if from, err = r.copyPage(id, copyID, from, pause); err != nil {
			return "", err
		}
	}
	finish := fmt.Appendf(nil, `{"context":%s}`, state)
	if _, err := r.b.call(r.s, http.MethodPost, contextPath(copyID)+"/import", finish, http.StatusOK); err != nil {
		return "", err
	}
	return copyID, nil
}

// copyPage returns the seq of the next page, or 0 after the last.
func (r *billRun) copyPage(id, copyID string, from uint64, pause time.Duration) (next uint64, _ error) {
	path := fmt.Sprintf("%s/messages?from_seq=%d&limit=%d", contextPath(id), from, copiedAtOnce)
	body, err := r.b.call(r.s, http.MethodGet, path, nil, http.StatusOK)
	if err != nil {
		return 0, err
	}
	var page struct {
		Messages []map[string]json.RawMessage
		NextSeq  uint64 `json:"next_seq"`
	}
	if err := json.Unmarshal(body, &page); err != nil {
		return 0, err
	}
	for _, m := range page.Messages {
		var stored time.Time
		if err := json.Unmarshal(m["inserted_at"], &stored); err != nil {
			return 0, err
		}
		m["inserted_at"] = json.RawMessage(jsonText(stored.Add(-pause)))
	}
	older := jsonText(recordedMessage{"messages": page.Messages})
	_, err = r.b.call(r.s, http.MethodPost, contextPath(copyID)+"/messages?import=true", []byte(older), http.StatusCreated)
	return page.NextSeq, err
}
