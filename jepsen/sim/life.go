package sim

import (
	"fmt"

	"github.com/fastpaca/context-store/shard/state"
)

// life is one conversation under an id, from its creation to its purge. Version v ended with
// message lastAt[v].
type life struct {
	number int
	from   uint64 // the log entry that made it; 0: it has not begun
	until  uint64 // the log entry that purged it; 0: none did
	gone   bool   // its purge is done on all replicas

	deleted     bool
	user        string // a value of its metadata, "" if they have none
	metaVersion uint64
	ttl         uint64 // seconds
	born        int64  // ms
	renewed     int64  // ms of the newest PUT that changed nothing
	configured  *op    // the PUT or PATCH that wrote the metadata

	messages [][]byte // stored JSON; seq 1 is messages[0]
	lastAt   []uint64
	indexAt  []uint64 // the log entry that made each version
	windowAt []modelWindow
	policy   modelPolicy
	covered  uint64 // the newest message that a summary or compaction covers
	edited   uint64 // version that the newest edit made
	claim    modelClaim
	updated  int64
	keys     map[uint64]*answer // looked up only, never walked
	keyOrder []uint64
	tags     map[string]bool // texts of all messages: none comes twice
	writers  []*op           // of all commands for it

	erasedAt map[uint64]uint64 // by seq: the version that purged the message; looked up only
	purgedMs int64             // when the newest purge of messages was
	erasures []erasure
}

func newLife(number int) *life {
	return &life{
		number: number, lastAt: []uint64{0}, indexAt: []uint64{0}, windowAt: []modelWindow{{from: 1}},
		policy: modelPolicy{budget: manualBudget}, keys: map[uint64]*answer{}, tags: map[string]bool{}, erasedAt: map[uint64]uint64{},
	}
}

func (l *life) created() bool   { return l.from > 0 }
func (l *life) version() uint64 { return uint64(len(l.lastAt)) - 1 }
func (l *life) last() uint64    { return uint64(len(l.messages)) }

// moment is a place in the history of an id: the number of a life, and one more than its version.
// Between two lives it is that of the next one, and 0. Later moments are greater.
type moment uint64

func (l *life) at(version uint64) moment { return moment(l.number)<<32 | moment(version+1) }

func (m moment) life() int       { return int(m >> 32) }
func (m moment) version() uint64 { return max(uint64(m&(1<<32-1)), 1) - 1 }

func (m moment) String() string {
	if m&(1<<32-1) == 0 {
		return fmt.Sprintf("no context after %d purges", m.life())
	}
	return fmt.Sprintf("version %d after %d purges", m.version(), m.life())
}

// endLife is the purge of the context by the log entry at index. The id is free.
func (c *modelContext) endLife(index uint64) {
	c.life.until = index
	c.life = newLife(c.life.number + 1)
	c.lives = append(c.lives, c.life)
}

// lifeAt returns the life that a replica must have which has applied the log up to an index, nil if
// there is no context then, and the moment at which that begins.
func (c *modelContext) lifeAt(applied uint64) (*life, moment) {
	for i := len(c.lives) - 1; i >= 0; i-- {
		switch l := c.lives[i]; {
		case l.from > 0 && l.from <= applied && (l.until == 0 || applied < l.until):
			return l, l.at(0)
		case l.until > 0 && l.until <= applied:
			return nil, moment(i+1) << 32
		}
	}
	return nil, 0
}

// lifeOf returns the life that a view shows, nil if there never was one like it.
func (c *modelContext) lifeOf(v *state.View) *life {
	for i, l := range c.lives {
		if l.from > 0 && (i == 0 && v.Ext.Born == 0 || i > 0 && v.Ext.Born == l.from) {
			return l
		}
	}
	return nil
}

// lookup returns the context of a replica, nil if it has none or is no replica. It must be the life
// that the log says, up to the entry that the replica has applied.
func (c *modelContext) lookup(m *machine, v *state.View) (*state.Context, *life, error) {
	replica, code := m.node.Replica(c.id)
	if code != state.CodeOK && code != state.CodeNotFound {
		return nil, nil, nil
	}
	applied := m.node.Applied(c.shard)
	want, _ := c.lifeAt(applied)
	if code == state.CodeNotFound {
		if want != nil {
			return nil, nil, fmt.Errorf("%s does not know context %s at entry %d, which made it at %d", m, c.id, applied, want.from)
		}
		return nil, nil, nil
	}
	replica.View(v)
	if l := c.lifeOf(v); l == nil || l != want {
		return nil, nil, fmt.Errorf("%s shows context %s, born at %d, at entry %d, where %+v must be", m, c.id, v.Ext.Born, applied, want)
	}
	return replica, want, nil
}
