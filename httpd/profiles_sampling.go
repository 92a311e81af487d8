package httpd

import (
	"net/http"
	"runtime"
	"sync"
	"time"
)

var (
	// blockSampling records every wait of this length, and a share of the shorter ones.
	blockSampling = sampling{rate: int(10 * time.Microsecond), setRate: runtime.SetBlockProfileRate}
	// mutexSampling records one in so many contentions.
	mutexSampling = sampling{rate: 5, setRate: func(rate int) { runtime.SetMutexProfileFraction(rate) }}
)

// sampling is the switch of a profile that costs too much to be always on. There is one for the
// whole process.
type sampling struct {
	rate    int
	setRate func(rate int) // 0 turns it off

	mu       sync.Mutex
	requests int // in flight
}

// during returns a handler that has the runtime take samples while serve runs.
func (s *sampling) during(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s.addRequests(1)
		defer s.addRequests(-1)
		serve(w, r)
	}
}

func (s *sampling) addRequests(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests += n
	if s.requests > 0 {
		s.setRate(s.rate)
	} else {
		s.setRate(0)
	}
}
