package inputs

import (
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// purgeByAge purges a context, if it exists, with cutoffs on both sides of the last use that the API
// shows. It sends the commands itself, because the replicas serve no lists.
func (r *Run) purgeByAge(id string) {
	status, body := r.Send(unusual.Request{Method: http.MethodGet, Path: "/v1/contexts/" + id + "?state=true"})
	if status != http.StatusOK {
		return
	}
	var shown struct {
		Updated time.Time `json:"updated_at"`
		State   struct {
			Renewed time.Time `json:"ttl_renewed_at"`
		}
	}
	r.fail(json.Unmarshal(body, &shown))
	usedMs := max(shown.Updated.UnixMilli(), shown.State.Renewed.UnixMilli())
	for later, want := range []state.Code{state.CodeConflict, state.CodeOK} {
		match := state.NewMatch(1, state.AnyStatus, nil).WithCutoff(usedMs + int64(later))
		request := &shard.Request{Cmd: state.MatchPurge(state.EncodePurge(nil, []byte(id)), match)}
		r.do(request)
		if request.Result.Code != want {
			r.fail(fmt.Errorf("a purge with a cutoff %d ms after the last use has the result %v: %s", later, request.Result.Code, body))
		}
		r.Check(id, "")
	}
}
