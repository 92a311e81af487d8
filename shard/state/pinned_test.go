package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/suite/golden"
)

// TestPinnedLogs replays recorded logs of each state machine version, and compares a hash of every
// result and every state on the way. Logs like these are on users' disks, so the hashes never
// change. They are those of the build that released the version, or of 39acc05 for older ones.
// TestRecord in jepsen/inputs records the logs of a new version.
func TestPinnedLogs(t *testing.T) {
	suite.Sequential(t)
	for version := range NewestRules + 1 {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			t.Parallel()
			var hashes []byte
			newOnly := 0 // logs without an entry of version 3 or older
			for i, log := range readLogs(t, fmt.Sprintf("testdata/pinned/%d.zst", version)) {
				m, hash := replayHash(t, log)
				require.EqualValues(t, version, m.Rules())
				if version >= RulesTally && bytes.Equal(log[0][headerSize:], EncodeRaiseRules(nil, uint32(version))[headerSize:]) {
					require.Zero(t, m.legacyScratch, "log %d has run a frozen selector", i)
					newOnly++
				}
				hashes = fmt.Appendf(hashes, "%d %x\n", i, hash[:12])
			}
			require.Equal(t, version >= RulesTally, newOnly > 0)
			golden.Equal(t, fmt.Sprintf("pinned/%d.golden", version), hashes)
		})
	}
}

// readLogs reads commands that each follow their length. A length of 0 ends a log.
func readLogs(t *testing.T, path string) (logs [][][]byte) {
	packed, err := os.ReadFile(path)
	require.NoError(t, err)
	rest, err := zstd.DecodeTo(nil, packed)
	require.NoError(t, err)
	var log [][]byte
	for len(rest) > 0 {
		size := binary.LittleEndian.Uint32(rest)
		rest = rest[4:]
		if size == 0 {
			logs, log = append(logs, log), nil
			continue
		}
		log, rest = append(log, rest[:size:size]), rest[size:]
	}
	require.NotEmpty(t, logs)
	return logs
}

func replayHash(t *testing.T, log [][]byte) (*Machine, []byte) {
	m, hash := NewMachine(0), sha256.New()
	var res Result
	for i, cmd := range log {
		require.NoError(t, m.Apply(uint64(i+1), cmd, &res))
		fmt.Fprintln(hash, uint64(res.Code), uint64(res.Conflict), res.Version, res.FirstSeq, res.Count, res.Through)
		// Without the compression, which may change with its library.
		state, _, err := ReadRaw(bytes.NewReader(snapshotOf(t, m)), math.MaxInt)
		require.NoError(t, err)
		hash.Write(state)
	}
	return m, hash.Sum(nil)
}
