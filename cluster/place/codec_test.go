package place

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/suite/golden"
)

var commands = []Command{
	&Join{Name: "node-b", Incarnation: "7b0c", Addr: "10.0.0.2:4000", Replaces: 2},
	&SetAddress{ID: 3, From: "a:4000", To: "b:4000"},
	&Drain{ID: 0x0102030405060708},
	&Undrain{ID: 4},
	&Remove{ID: 5},
	&SetReplicas{Group: 255, From: []uint64{1, 2, 3}, To: []uint64{1, 3, 6}},
}

// rulesCommands are those that nodes of commit a39b9c2 do not know.
var rulesCommands = []Command{
	&RaiseRules{Rules: 1, NextID: 4},
	&Join{Name: "node-b", Incarnation: "7b0c", Addr: "10.0.0.2:4000", Replaces: 2, Rules: 1},
}

// liveCommands need rules 2.
var liveCommands = []Command{&Revoke{Key: [16]byte{1, 15: 16}, Ends: 0x01020304, Now: 5}}

func TestCommandEncoding(t *testing.T) {
	suite.AllShards(t)
	encoding(t, "commands.golden", commands)
	encoding(t, "commands_rules.golden", rulesCommands)
	encoding(t, "commands_live.golden", liveCommands)
}

func encoding(t *testing.T, file string, commands []Command) {
	var stream []byte
	for _, c := range commands {
		b, err := Append(nil, c)
		if err != nil {
			t.Fatal(err)
		}
		got, err := Decode(b)
		if err != nil || !reflect.DeepEqual(got, c) {
			t.Errorf("%#v became %#v, %v", c, got, err)
		}
		for n := range b {
			if _, err := Decode(b[:n]); err == nil {
				t.Errorf("%#v: %d of %d bytes were accepted", c, n, len(b))
			}
		}
		if _, err := Decode(append(b, 0)); err == nil {
			t.Errorf("%#v: a byte too many was accepted", c)
		}
		b[0]++
		if _, err := Decode(b); err == nil || !strings.Contains(err.Error(), "upgrade") {
			t.Errorf("%#v: version 2: %v", c, err)
		}
		b[0]--
		stream = append(stream, b...)
	}
	golden.EqualDump(t, file, stream)
}

func TestSnapshotEncoding(t *testing.T) {
	suite.AllShards(t)
	m := genesis(t, 5).Map()
	join(t, m, "n03", 2)
	applied(t, m, &Drain{2})
	for _, file := range []string{"map.golden", "map_rules.golden", "map_revoked.golden"} {
		b := m.AppendSnapshot(nil)
		golden.EqualDump(t, file, b)
		got, err := LoadMap(b)
		if err != nil || !reflect.DeepEqual(got, m) {
			t.Fatalf("%s: the map came back different, %v", file, err)
		}
		for n := range b {
			if _, err := LoadMap(b[:n]); err == nil {
				t.Fatalf("%s: %d of %d bytes were accepted", file, n, len(b))
			}
		}
		if m.Rules == 0 {
			applied(t, m, &RaiseRules{Rules: 1, NextID: m.NextID})
			continue
		}
		applied(t, m, &RaiseRules{Rules: 2, NextID: m.NextID})
		applied(t, m, &Revoke{Key: [16]byte{2}, Ends: 100, Now: 50})
		applied(t, m, &Revoke{Key: [16]byte{1}, Ends: 100, Now: 50})
	}
}

// The largest map there can be.
func TestSnapshotIsSmall(t *testing.T) {
	pad := func(s string, n int) string { return s + strings.Repeat("x", n-len(s)) }
	m := &Map{Version: maxID, NextID: maxID, ClusterID: pad("", MaxClusterID)}
	for i := range MaxNodes + MaxRemoved {
		n := Node{ID: uint64(i) + 1, Name: pad(fmt.Sprint(i), MaxName), Incarnation: pad(fmt.Sprint(i), MaxIncarnation), State: Removed}
		if i >= MaxRemoved {
			n.State, n.Addr = Active, pad("", MaxAddr)
		}
		m.Nodes = append(m.Nodes, n)
	}
	set := []uint64{MaxRemoved + 1, MaxRemoved + 2, MaxRemoved + 3, MaxRemoved + 4, MaxRemoved + 5}
	for s := range m.Replicas {
		m.Replicas[s] = set
	}
	m.Voters, m.Rules = set, 1
	b := m.AppendSnapshot(nil)
	if len(b) >= 60<<10 {
		t.Errorf("%d bytes", len(b))
	}
	for i := range MaxRevoked {
		m.Revoked = append(m.Revoked, Revoked{Key: [16]byte{byte(i >> 8), byte(i)}, Ends: 1})
	}
	if b = m.AppendSnapshot(nil); len(b) >= 260<<10 {
		t.Errorf("%d bytes with revoked tokens", len(b))
	}
	if _, err := LoadMap(b); err != nil {
		t.Error(err)
	}
}

func FuzzApply(f *testing.F) {
	for _, c := range slices.Concat(commands, rulesCommands, liveCommands) {
		b, _ := Append(nil, c)
		f.Add(b, b)
	}
	f.Fuzz(func(t *testing.T, a, b []byte) {
		m := genesis(t, 5).Map()
		for _, cmd := range [][]byte{a, b} {
			before := m.AppendSnapshot(nil)
			c, err := Decode(cmd)
			if err == nil {
				if again, _ := Append(nil, c); !bytes.Equal(again, cmd) {
					t.Fatalf("%x and %x are the same command", cmd, again)
				}
			}
			out, err := m.Apply(cmd)
			after := m.AppendSnapshot(nil)
			if (err != nil || out.Result != Applied) && !bytes.Equal(before, after) {
				t.Fatalf("%x changed the map and was not applied", cmd)
			}
			if _, err := LoadMap(after); err != nil {
				t.Fatalf("%x: %v", cmd, err)
			}
		}
	})
}

func FuzzLoadMap(f *testing.F) {
	f.Add(genesis(f, 3).Map().AppendSnapshot(nil))
	m := genesis(f, 5).Map()
	join(f, m, "n01", 2)
	f.Add(m.AppendSnapshot(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := LoadMap(b)
		if err != nil {
			return
		}
		if again := m.AppendSnapshot(nil); !bytes.Equal(again, b) {
			t.Fatal("two encodings of one map")
		}
		Rebalance(m, nil, all, none, nil, 16)
		Leaders(m, all)
	})
}
