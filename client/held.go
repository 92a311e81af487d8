package client

import (
	queue "container/list"
	"time"
)

const (
	// maxHeldCalls bounds the calls in each lane.
	maxHeldCalls = 10_000
	// A lane is backlogged while its oldest call has waited over fairWait. The newest then goes
	// first, or else a lasting overload would make every call wait until just before its timeout.
	fairWait = 2 * time.Second
	// begunFairWait replaces it for begun work, because a late reply is better than a lost one.
	begunFairWait = 15 * time.Second
	// maxBacklog is the length at which a backlog of fresh calls rejects new ones. A burst is served
	// whole, but the excess of a lasting overload would only fill memory.
	maxBacklog = 1000

	// After begunRun places for begun work, another call gets one, so that a bulk load starves no turn.
	begunRun = 3
	// urgentRun replaces it once the client's own replies have waited over urgentWait. An agent's turn
	// leads to a dozen writes, so the larger share would begin more turns than can finish. Other
	// replies do not count: their backlog may be a bulk load, which fewer turns would not shorten.
	urgentRun  = 31
	urgentWait = 5 * time.Second
	// A client that has held no turn or read for appendsOnlyAfter only appends. It cannot tell its own
	// replies, and has no turn to starve, so all of them count.
	appendsOnlyAfter = 30 * time.Second
	// After freshRun places for a backlog of fresh calls, a retry that has waited over fairWait gets one.
	freshRun = 3
)

// heldCalls are the calls that wait for a place, and decides their order.
type heldCalls struct {
	// own and others have begun work.
	own, others, fresh, rejected lane
	// appends has the plain appends of all lanes, by context.
	appends map[string]*lane
	added   uint64
	run     int // places that begun work has got since another call got one
	passed  int // places that fresh calls have got while a retry was due

	readAt      time.Time // when the last turn or read was held
	otherIsNext bool
}

type heldCall struct {
	work
	number   uint64
	since    time.Time
	admitted chan struct{} // closed when the call has a place

	lane              *lane
	inLane, inAppends *queue.Element
}

// lane is a list of *heldCall, the oldest first.
type lane struct{ queue.List }

func (l *lane) oldest() *heldCall { return l.Front().Value.(*heldCall) }

func (l *lane) hasWaited(d time.Duration) bool {
	return l.Len() > 0 && time.Since(l.oldest().since) > d
}

func (l *lane) next(fairFor time.Duration) *heldCall {
	if l.hasWaited(fairFor) {
		return l.Back().Value.(*heldCall)
	}
	return l.oldest()
}

func (h *heldCalls) len() int {
	return h.own.Len() + h.others.Len() + h.fresh.Len() + h.rejected.Len()
}

// add returns nil if too many calls are waiting.
func (h *heldCalls) add(w work, past attempts) *heldCall {
	if !w.begun && !w.plain {
		h.readAt = time.Now()
	}
	to := &h.fresh
	switch {
	case w.own:
		to = &h.own
	case w.begun:
		to = &h.others
	case past.rejected:
		to = &h.rejected
	case !past.sent && to.Len() >= maxBacklog && to.hasWaited(fairWait):
		return nil
	}
	if to.Len() >= maxHeldCalls {
		return nil
	}
	h.added++
	call := &heldCall{work: w, number: h.added, since: time.Now(), admitted: make(chan struct{}), lane: to}
	call.inLane = to.PushBack(call)
	if w.plain {
		if h.appends == nil {
			h.appends = map[string]*lane{}
		}
		if h.appends[w.context] == nil {
			h.appends[w.context] = &lane{}
		}
		call.inAppends = h.appends[w.context].PushBack(call)
	}
	return call
}

func (h *heldCalls) remove(call *heldCall) {
	call.lane.Remove(call.inLane)
	if !call.plain {
		return
	}
	appends := h.appends[call.context]
	appends.Remove(call.inAppends)
	if appends.Len() == 0 {
		delete(h.appends, call.context)
	}
}

// take removes the call that gets the next place. There must be one. crowded says that the limit
// is below throttleMin.
func (h *heldCalls) take(crowded bool) *heldCall {
	call := h.choose(crowded)
	// A program may not have waited for the append of its question. That gets the reply's place.
	if appends := h.appends[call.context]; appends != nil && appends.oldest().number < call.number {
		call = appends.oldest()
	}
	h.remove(call)
	return call
}

func (h *heldCalls) choose(crowded bool) *heldCall {
	begun := h.own.Len() + h.others.Len()
	if begun == h.len() {
		return h.chooseBegun()
	}
	longestRun := begunRun
	if h.isUrgent() {
		longestRun = urgentRun
	}
	if begun > 0 && h.run < longestRun {
		h.run++
		return h.chooseBegun()
	}
	h.run = 0
	return h.chooseOther(crowded)
}

func (h *heldCalls) isUrgent() bool {
	onlyAppends := time.Since(h.readAt) > appendsOnlyAfter
	return h.own.hasWaited(urgentWait) || onlyAppends && h.others.hasWaited(urgentWait)
}

// chooseBegun alternates between the two lanes, so that a bulk load buries no reply.
func (h *heldCalls) chooseBegun() *heldCall {
	isOther := h.own.Len() == 0 || h.otherIsNext && h.others.Len() > 0
	h.otherIsNext = !isOther
	if isOther {
		return h.others.next(begunFairWait)
	}
	return h.own.next(begunFairWait)
}

func (h *heldCalls) chooseOther(crowded bool) *heldCall {
	// A job's workers never leave the fresh lane empty, and its retries must still finish.
	isDue := h.rejected.hasWaited(fairWait)
	// A crowded store rejects so many calls that their share would displace fresh ones.
	mayPass := !h.fresh.hasWaited(fairWait) || h.passed >= freshRun && !crowded
	if h.fresh.Len() == 0 || isDue && mayPass {
		h.passed = 0
		return h.rejected.oldest()
	}
	if isDue {
		h.passed++
	}
	return h.fresh.next(fairWait)
}
