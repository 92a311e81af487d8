package inputs

import (
	"encoding/binary"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/fastpaca/context-store/internal/unusual"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

var record = flag.Bool("record", false, "TestRecord writes the missing files of shard/state/testdata/pinned")

// TestRecord makes logs for TestPinnedLogs in shard/state. Without -record it makes one of each
// version and discards it, which shows that a new version can be recorded.
func TestRecord(t *testing.T) {
	dir, logs := t.TempDir(), 1
	if *record {
		dir, logs = "../../shard/state/testdata/pinned", 60
	}
	for version := range uint32(state.NewestRules + 1) {
		path := filepath.Join(dir, fmt.Sprintf("%d.zst", version))
		if _, err := os.Stat(path); err == nil {
			continue // pinned already
		}
		var file []byte
		for seed := range uint64(logs) {
			for _, cmd := range recordLog(t, version, 1000*uint64(version)+seed) {
				file = binary.LittleEndian.AppendUint32(file, uint32(len(cmd)))
				file = append(file, cmd...)
			}
			file = binary.LittleEndian.AppendUint32(file, 0)
		}
		packer, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, packer.EncodeAll(file, nil), 0o644))
	}
}

// recordLog returns the log of one sequence. Every fourth begins with an older version.
func recordLog(t *testing.T, version uint32, seed uint64) [][]byte {
	src := unusual.Seeded(seed)
	first := version
	if seed%4 == 3 {
		first = uint32(src.IntN(int(version) + 1))
	}
	r := NewRun(first)
	g := unusual.New(src, "c")
	for i := range Operations {
		if i == Operations/2 {
			r.Raise(version)
		}
		r.Step(g)
	}
	require.NoError(t, r.Close(), "seed %d", seed)
	return r.Log
}
