package sizes

import (
	"flag"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/httpd"
	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

var (
	seed     = flag.Uint64("seed", 1, "selects the shapes and the files of the chats")
	allSizes = flag.Bool("all-sizes", false, "take all sizes and shapes, also through the archives and a large node")
)

// nodeSize is a kind of node.
type nodeSize struct {
	name      string
	bodyLimit int
	settings  map[string]string
}

var (
	// smallNode has the defaults of a node with 1 GiB.
	smallNode = nodeSize{"small", httpd.DefaultMaxBodyBytes, map[string]string{"FASTPACA_MEMORY_LIMIT_BYTES": "614MiB"}}
	// largeNode has those of one with 4 GiB. Its body limit is named, since the machine may have less.
	largeNode = nodeSize{"large", httpd.LargestBodyBytes,
		map[string]string{"FASTPACA_MEMORY_LIMIT_BYTES": "2456MiB", "FASTPACA_MAX_BODY_BYTES": "16MiB"}}
)

func TestChatsComeBack(t *testing.T) {
	suite.Need(t, suite.SDK)
	t.Logf("seed %d", *seed)
	bin, err := proc.Binary(t.TempDir())
	require.NoError(t, err)
	if !*allSizes {
		testCopies(t, bin, smallNode, smallNode)
		return
	}
	for _, size := range []nodeSize{smallNode, largeNode} {
		t.Run(size.name, func(t *testing.T) {
			t.Run("copies", func(t *testing.T) { testCopies(t, bin, size, size) })
			t.Run("postgres", func(t *testing.T) { testArchive(t, bin, size, startPostgres(t)) })
			t.Run("s3", func(t *testing.T) { testArchive(t, bin, size, startS3(t)) })
		})
	}
	t.Run("large to small", func(t *testing.T) { testCopies(t, bin, largeNode, smallNode) })
}

// testCopies takes the chats of one node to another, through a backup and through an export.
func testCopies(t *testing.T, bin string, from, to nodeSize) {
	origin := newSite(t, bin, from.settings)
	source := origin.start(t, newDir(t))
	ids := generate(source, from.bodyLimit, *seed, *allSizes)
	want := map[string]picture{}
	for _, id := range ids {
		want[id] = source.picture(id)
	}
	backup, export := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "export")
	origin.run(t, "backup", backup, "--addr", source.URL)
	origin.run(t, "export", "-o", export, "--addr", source.URL)
	source.process.Kill()

	s := newSite(t, bin, to.settings)
	compare := func(t *testing.T, n *node) {
		for _, id := range ids {
			assert.Equal(t, want[id], n.picture(id), id)
		}
	}
	t.Run("restore", func(t *testing.T) {
		dir := newDir(t)
		s.run(t, "restore", backup, "--raft-data-dir", dir)
		compare(t, s.start(t, dir))
	})
	t.Run("restore of contexts", func(t *testing.T) {
		n := s.start(t, newDir(t))
		args := []string{"restore", backup, "--addr", n.URL}
		for _, id := range ids {
			args = append(args, "--context", id)
		}
		s.run(t, args...)
		compare(t, n)
	})
	t.Run("import", func(t *testing.T) {
		n := s.start(t, newDir(t))
		s.run(t, "import", export, "--addr", n.URL)
		compare(t, n)
	})
}

// testArchive restores a store from its archive alone, which has only the logs.
func testArchive(t *testing.T, bin string, size nodeSize, archive map[string]string) {
	enabled := map[string]string{"FASTPACA_ARCHIVER_ENABLED": "true", "FASTPACA_ARCHIVE_FLUSH_INTERVAL_MS": "200"}
	s := newSite(t, bin, size.settings, enabled, archive)
	source := s.start(t, newDir(t))
	want := map[string][]string{}
	for _, id := range generate(source, size.bodyLimit, *seed, true) {
		want[id] = source.log(id)
		isArchived := func() bool {
			return source.Do("GET", testnode.ContextPath(id), nil).Body()["archived_seq"] == float64(len(want[id]))
		}
		require.Eventually(t, isArchived, timeout, 50*time.Millisecond, id)
	}
	source.process.Kill()

	dir := newDir(t)
	s.run(t, "restore", "--from-archive", "--raft-data-dir", dir)
	restored := s.start(t, dir)
	for id, log := range want {
		assert.Equal(t, log, restored.log(id), id)
	}
}

func startPostgres(t *testing.T) map[string]string {
	server, err := testserver.StartPostgres()
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	return map[string]string{"DATABASE_URL": server.URL(server.NewDatabase(t))}
}

func startS3(t *testing.T) map[string]string {
	server, err := testserver.StartS3()
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	return map[string]string{
		"FASTPACA_ARCHIVE_ADAPTER": "s3", "FASTPACA_S3_BUCKET": server.NewBucket(t), "FASTPACA_S3_ENDPOINT": "http://" + server.Addr(),
		"AWS_ACCESS_KEY_ID": testserver.AccessKey, "AWS_SECRET_ACCESS_KEY": testserver.SecretKey, "AWS_REGION": testserver.Region,
	}
}
