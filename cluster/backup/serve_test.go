package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// TestLoadOfMessagesWithoutDetails loads a message as a backup has it from a history file.
func TestLoadOfMessagesWithoutDetails(t *testing.T) {
	s := startStore(t, t.TempDir(), shard.Options{})
	cmd := state.BeginAppend(nil, state.AppendHeader{ID: []byte("source"), Create: true, Count: 1})
	s.submit(state.AppendMessage(cmd, &state.Message{Fields: []byte(`"role":"user","content":"a"`), Flags: state.FlagNoMetadata}))
	var v state.View
	require.Equal(t, state.CodeOK, s.node.Read([]byte("source"), &v))
	json, _, _ := v.Message(1)
	run := state.AppendRun(nil, []ring.Stored{{SlotInfo: ring.SlotInfo{Seq: 1}, JSON: json}})

	// The server adds the facts. A run that comes without them must leave a valid slot, too.
	const trusted = ring.FlagRead | ring.FlagCurrent
	for id, want := range map[string]uint16{"served": trusted, "bare": 0} {
		c := &contextLoad{store: s.transport, load: state.Load{ID: id, Marker: []byte(`{"` + state.LoadField + `":"1"}`)}}
		c.packs = &packReader{Repository: newRepository(t)}
		s.submit(c.load.Begin(nil, 1))
		if id == "bare" {
			s.submit(c.load.Run(nil, 1, run))
		} else {
			_, err := c.step(ctx, &request{Op: opRun, LiveFrom: 1}, run)
			require.NoError(t, err)
		}
		require.Equal(t, state.CodeOK, s.node.Read([]byte(id), &v))
		require.Equal(t, want, v.Slot(1).Flags&trusted, id)
	}
}

// A store that is held at an older version may yet be rolled back to a build that cannot read it.
func TestLoadFromANewerBackup(t *testing.T) {
	s := startStore(t, t.TempDir(), shard.Options{})
	load := state.Load{ID: "c", Marker: []byte(`{"` + state.LoadField + `":"1"}`)}
	c := &contextLoad{store: s.transport, load: load, rules: state.NewestRules + 1}
	c.packs = &packReader{Repository: newRepository(t)}
	_, err := c.step(ctx, &request{Op: opBegin, Ms: 1}, nil)
	require.ErrorIs(t, err, cluster.ErrOlder)
	require.Equal(t, state.CodeNotFound.String(), s.texts("c"))
}
