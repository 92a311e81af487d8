package inputs

import (
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// Reference is the API over one shard whose log is made elsewhere, as in the simulation.
type Reference struct {
	*API
	replica *replica
}

// NewReference returns an empty shard. do gets the commands of write requests.
func NewReference(number uint32, do func(r *shard.Request)) *Reference {
	r := newReplica(do)
	r.machine = state.NewMachine(number)
	return &Reference{API: NewAPI(r), replica: r}
}

// Apply applies the next entry of the shard's log. A panic is returned as an error.
func (r *Reference) Apply(index uint64, cmd []byte, res *state.Result) error {
	return r.replica.apply(index, cmd, 0, res)
}

// Read fills v with a context, and reports whether it exists.
func (r *Reference) Read(id []byte, v *state.View) bool { return r.replica.Read(id, v) == state.CodeOK }
