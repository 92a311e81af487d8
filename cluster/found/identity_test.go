package found

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite/golden"
)

func TestIdentityStaysWithItsDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	d, err := OpenDirectory(dir, "fastpaca-1")
	require.NoError(t, err)
	first := d.Identity
	require.Equal(t, "fastpaca-1", first.Name)
	require.NoError(t, d.Close())

	d, err = OpenDirectory(dir, "")
	require.NoError(t, err)
	require.Equal(t, first, d.Identity)
	require.NoError(t, d.Close())

	_, err = OpenDirectory(dir, "fastpaca-2")
	require.ErrorContains(t, err, `belongs to node "fastpaca-1"`)
}

func TestWipedDirectoryIsANewIncarnation(t *testing.T) {
	open := func(dir string) Identity {
		d, err := OpenDirectory(dir, "a")
		require.NoError(t, err)
		defer func() { require.NoError(t, d.Close()) }()
		return d.Identity
	}
	a, b := open(t.TempDir()), open(t.TempDir())
	require.NotEqual(t, a.Incarnation, b.Incarnation)
	require.Empty(t, a.ClusterID, "a directory has no cluster before it founded or joined one")
}

func TestSecondProcessIsRefused(t *testing.T) {
	dir := t.TempDir()
	d, err := OpenDirectory(dir, "")
	require.NoError(t, err)
	_, err = OpenDirectory(dir, "")
	require.ErrorContains(t, err, "in use by another fastpaca process")
	require.NoError(t, d.Close())
}

func TestDamagedIdentityIsRefused(t *testing.T) {
	f := func(content, want string) {
		t.Helper()
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, "node.json"), []byte(content), 0o600))
		_, err := OpenDirectory(dir, "")
		require.ErrorContains(t, err, want)
	}
	f(`{"version":1,`, "is corrupt")
	f(`{"version":3,"cluster_id":"c","name":"n","incarnation":"i"}`, "another version")
	f(`{"version":1,"cluster_id":"c","name":"n"}`, "lacks a name or an incarnation")
	f(`{"version":1,"name":"n","incarnation":"i"}`, "lacks a cluster id")
	f(`{"version":2,"cluster_id":"c","name":"n","incarnation":"i"}`, "its raft id or genesis is missing")
	f(`{"version":2,"name":"n","incarnation":"i","raft_id":3}`, "but no cluster")
	f(`{"version":2,"name":"n","incarnation":"i","log_begun":true}`, "but no cluster")
	founder := `{"id":1,"name":"n","incarnation":"i","address":"h:1","state":1}`
	f(`{"version":2,"cluster_id":"c","name":"m","incarnation":"j","raft_id":1,"genesis":{"cluster_id":"c","nodes":[`+founder+`]}}`, "does not name this node")
	f(`{"version":2,"cluster_id":"c","name":"n","incarnation":"i","raft_id":2,"genesis":{"cluster_id":"c","nodes":[`+founder+`]}}`, "not the one that its genesis gives")
	f(`{"version":2,"cluster_id":"c","name":"n","incarnation":"i","raft_id":2,"joined":true,"genesis":{"cluster_id":"c","nodes":[`+founder+`]}}`, "names it a founder")
}

// touch creates an empty file below dir, with its folders.
func touch(t *testing.T, dir, name string) {
	path := filepath.Join(dir, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, nil, 0o600))
}

func TestDataWithoutIdentityIsRefused(t *testing.T) {
	for _, name := range []string{"wal/1.wal", "snap/1.snap", "history/1.hist", "idle/1.hist"} {
		dir := t.TempDir()
		touch(t, dir, name)
		_, err := OpenDirectory(dir, "")
		require.ErrorContains(t, err, "no node.json", name)
	}
}

func TestNewVolumesHoldNoData(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"wal/lost+found/1", "wal/._0000000000000001.wal", "snap/.DS_Store"} {
		touch(t, dir, name)
	}
	d, err := OpenDirectory(dir, "")
	require.NoError(t, err)
	hasSegments, err := d.hasSegments()
	require.NoError(t, err)
	require.False(t, hasSegments)

	touch(t, dir, "wal/1.wal")
	require.NoError(t, d.Discard())
	require.NoError(t, d.Close())
	d, err = OpenDirectory(dir, "")
	require.NoError(t, err)
	require.NoError(t, d.Close())
	require.NoFileExists(t, filepath.Join(dir, "wal/1.wal"))
	require.DirExists(t, filepath.Join(dir, "wal"), "a mount point cannot be removed")
}

func TestNames(t *testing.T) {
	require.NoError(t, CheckName("fastpaca-1.eu"))
	for _, bad := range []string{"", "a b", "a\n", "\xff", string(make([]byte, 129))} {
		require.Error(t, CheckName(bad), "%q", bad)
	}
}

// A version 1 is a cluster of one, and stays the same cluster.
func TestIdentityOfVersion1(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "wal"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "node.json"),
		[]byte(`{"version":1,"cluster_id":"c","name":"n","incarnation":"i"}`), 0o600))
	d, err := OpenDirectory(dir, "n")
	require.NoError(t, err)
	require.NoError(t, d.Upgrade("h:1"))
	upgraded := d.Identity
	require.NoError(t, d.Close())

	d, err = OpenDirectory(dir, "")
	require.NoError(t, err)
	require.Equal(t, upgraded, d.Identity)
	require.Equal(t, "c", d.Identity.ClusterID)
	require.Equal(t, uint64(1), d.Identity.RaftID)
	require.Equal(t, "h:1", d.Identity.Genesis.Nodes[0].Addr)
	require.NoError(t, d.Upgrade("other:1"), "nothing to do any more")
	require.Equal(t, upgraded, d.Identity)
	require.NoError(t, d.Close())
}

// The states of a directory survive it, in the format that the golden file shows.
func TestIdentityStates(t *testing.T) {
	dir := t.TempDir()
	d, err := OpenDirectory(dir, "b")
	require.NoError(t, err)
	again := func() {
		t.Helper()
		before := d.Identity
		require.NoError(t, d.Close())
		d, err = OpenDirectory(dir, "")
		require.NoError(t, err)
		require.Equal(t, before, d.Identity)
	}
	g, err := NewGenesis("c", []Seen{{"b", d.Identity.Incarnation, "h2:1", 0}, {"a", "i", "h1:1", 0}})
	require.NoError(t, err)
	require.NoError(t, d.promise(g))
	again()
	require.NoError(t, d.abandon())
	again()
	require.Nil(t, d.Identity.Pending)
	require.NoError(t, d.promise(g))
	require.NoError(t, d.Enter(2, false, g))
	again()
	require.Equal(t, uint64(2), d.Identity.RaftID)
	require.NoError(t, d.MarkBegun())
	require.False(t, d.Identity.LogBegun, "there is no segment")
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "wal"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "wal", "0000000000000001.wal"), nil, 0o600))
	require.NoError(t, d.MarkBegun())
	again()
	require.True(t, d.Identity.LogBegun)
	require.NoError(t, d.Close())
}

func TestLogWithoutClusterIsRefused(t *testing.T) {
	dir := t.TempDir()
	d, err := OpenDirectory(dir, "a")
	require.NoError(t, err)
	require.NoError(t, d.Close())
	touch(t, dir, "wal/1.wal")
	_, err = OpenDirectory(dir, "a")
	require.ErrorContains(t, err, "older than the log")
}

func TestIdentityGolden(t *testing.T) {
	g, err := NewGenesis("cluster-1", []Seen{{"b", "inc-b", "h2:4000", 0}, {"a", "inc-a", "h1:4000", 0}})
	require.NoError(t, err)
	id := Identity{Version: IdentityVersion, Name: "b", Incarnation: "inc-b", ClusterID: "cluster-1", RaftID: 2, Genesis: g}
	data, err := encodeIdentity(&id)
	require.NoError(t, err)
	file := filepath.Join("testdata", "node.v2.json")
	if *golden.Update {
		require.NoError(t, os.WriteFile(file, data, 0o600))
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(want), string(data))
	back, err := decodeIdentity(want)
	require.NoError(t, err)
	require.Equal(t, id, back)
}
