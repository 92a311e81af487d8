package s3

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func TestPurges(t *testing.T) {
	conformance.RunPurges(t, func(t *testing.T) *conformance.Place {
		_, cfg := migrated(t)
		return &conformance.Place{
			Open:  func() archive.Store { return open(t, cfg) },
			Lossy: func(seed uint64) (archive.Store, func()) { return lossy(t, cfg, seed) },
		}
	})
}

// holding returns the objects that have text in them, also behind compression.
func holding(t *testing.T, cfg Config, text string) (keys []string) {
	t.Helper()
	c := open(t, cfg).client
	dec, err := zstd.NewReader(nil)
	require.NoError(t, err)
	defer dec.Close()
	for _, key := range objects(t, cfg, "") {
		b, _, err := c.get(context.Background(), key, 0, 0, "")
		require.NoError(t, err)
		packed := b
		if bytes.HasPrefix(b, []byte("FPA")) {
			packed = b[5:]
		}
		if raw, err := dec.DecodeAll(packed, nil); err == nil {
			b = append(b, raw...)
		}
		if bytes.Contains(b, []byte(text)) {
			keys = append(keys, key)
		}
	}
	return keys
}

// conversation returns rows of a context in which each message has its id.
func conversation(name string, from, to uint64) (rows []archive.Row) {
	for seq := from; seq <= to; seq++ {
		r := conformance.Row(name, seq)
		r.Message = bytes.Replace(r.Message, []byte(`"text":"`), []byte(`"text":"`+archive.ContextID(name)+" "), 1)
		rows = append(rows, r)
	}
	return rows
}

func wantConversation(t *testing.T, s *Store, name string, to uint64) {
	t.Helper()
	got, err := conformance.ReadAll(context.Background(), s, name, 1, 99, whole)
	require.NoError(t, err)
	conformance.Equal(t, got, conversation(name, 1, to))
}

// TestPurgeCrashSweep: a node dies before each single request of a purge, or right after it.
// Whoever comes next finishes the purge: nothing of the context is in any object, and its
// neighbours are whole. Some of its rows are in the index, some were left behind by a node that
// died before its commit.
func TestPurgeCrashSweep(t *testing.T) {
	suite.Need(t, suite.Archive)
	suite.Sequential(t)
	s, cfg := migrated(t)
	require.NoError(t, s.Prepare(context.Background()))
	cfg.Timeout = 5 * time.Second // whoever died is waited for as long
	gate := testserver.NewGate(t, server.Addr())
	behind := cfg
	behind.Endpoint, behind.Tries = "http://"+gate.Addr(), 1
	crashes := 0
	for _, lostAnswer := range [...]bool{false, true} {
		for done, dieAt := false, 0; !done; dieAt++ {
			secret, beside := fmt.Sprintf("secret-%d-", crashes), fmt.Sprintf("beside-%d-", crashes)
			crashes++
			conformance.Put(t, s, append(conversation(secret, 1, 5), conversation(beside, 1, 5)...))
			conformance.Put(t, s, append(conversation(secret, 6, 7), conversation(beside, 6, 7)...))
			abandon(t, gate, behind, conversation(secret, 8, 9))
			require.Len(t, holding(t, cfg, secret), 4, "three data objects, and the index")

			gate.Set(dying(dieAt, lostAnswer))
			done = open(t, behind).PurgeAll(context.Background(), archive.ContextPurge(secret, 7)) == nil
			gate.Set(nil)
			if !done {
				require.NoError(t, s.PurgeAll(context.Background(), archive.ContextPurge(secret, 7)))
			}
			require.Empty(t, holding(t, cfg, secret))
			wantConversation(t, open(t, cfg), beside, 7)
			for _, note := range objects(t, cfg, notesDir) { // or rounds would grow
				require.NoError(t, s.client.remove(context.Background(), note))
			}
		}
	}
	require.Greater(t, crashes, 12)
}

// dying cuts a node off before a request, or before the answer to it.
func dying(request int, lostAnswer bool) testserver.Fault {
	var seen atomic.Int64
	return func(_ http.ResponseWriter, _ *http.Request, next func()) bool {
		n := int(seen.Add(1)) - 1
		if n == request && lostAnswer {
			next()
		}
		if n >= request {
			panic(http.ErrAbortHandler)
		}
		return false
	}
}

// abandon has a node die after it has written a data object and before it commits.
func abandon(t *testing.T, gate *testserver.Gate, behind Config, rows []archive.Row) {
	gate.Set(func(_ http.ResponseWriter, r *http.Request, _ func()) bool {
		if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/manifest") {
			panic(http.ErrAbortHandler)
		}
		return false
	})
	_, err := open(t, behind).Put(context.Background(), rows)
	require.Error(t, err)
	gate.Set(nil)
}

// TestPurgeOfOldArchive: an older version has left objects behind that no index and no note names.
// The first purge finds them, though it dies now and then on its way.
func TestPurgeOfOldArchive(t *testing.T) {
	s, cfg := migrated(t)
	gate := testserver.NewGate(t, server.Addr())
	behind := cfg
	behind.Endpoint, behind.Tries = "http://"+gate.Addr(), 1
	const secret, beside = "secret", "beside"
	conformance.Put(t, s, append(conversation(secret, 1, 5), conversation(beside, 1, 5)...))
	abandon(t, gate, behind, append(conversation(secret, 6, 9), conversation("third", 1, 3)...))
	p := &s.parts[partitionOf(secret)]
	_, err := s.putSegment(context.Background(), p, newID(), table{{context: secret, from: 1, to: 5}})
	require.NoError(t, err)
	for _, note := range objects(t, cfg, notesDir) {
		require.NoError(t, s.client.remove(context.Background(), note))
	}
	require.Len(t, holding(t, cfg, secret), 4)
	for dieAt, done := 0, false; !done; dieAt += 13 {
		gate.Set(dying(dieAt, dieAt%2 == 0))
		done = open(t, behind).PurgeAll(context.Background(), archive.ContextPurge(secret, 7)) == nil
	}
	require.Empty(t, holding(t, cfg, secret))
	wantConversation(t, s, beside, 5)
	f, err := s.format(context.Background(), nil)
	require.NoError(t, err)
	require.Equal(t, format{Format: formatName, Version: versionPurges, Partitions: partitions}, f)
}

// TestPurgeWhileFolding: another node merges the index and has read the purged context before it
// was purged. It does not bring it back, whether it has written its segments or is about to.
func TestPurgeWhileFolding(t *testing.T) {
	for _, before := range []string{segmentSuffix, "/manifest"} {
		t.Run(before, func(t *testing.T) {
			s, cfg := migrated(t)
			require.NoError(t, s.Prepare(context.Background()))
			gate := testserver.NewGate(t, server.Addr())
			behind := cfg
			behind.Endpoint = "http://" + gate.Addr()
			cfg.Timeout = time.Second // the purge waits so long for a segment that is on its way
			folding := open(t, behind)
			ids := contextsOf(3, inlineMax/2+1)
			conformance.Put(t, folding, rowsOf(ids, 1))
			secret := ids[len(ids)/2]
			segments, met := false, false
			gate.Set(func(_ http.ResponseWriter, r *http.Request, _ func()) bool {
				isSegment := r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, segmentSuffix)
				segments = segments || isSegment
				if !met && segments && r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, before) {
					met = true
					if err := open(t, cfg).PurgeAll(context.Background(), archive.ContextPurge(secret, 7)); err != nil {
						t.Error(err)
					}
				}
				return false
			})
			conformance.Put(t, folding, rowsOf(ids, 2))
			gate.Set(nil)
			require.True(t, met)
			require.Empty(t, holding(t, cfg, `"`+secret+`"`))
			fresh := open(t, cfg)
			for _, id := range []string{ids[0], secret, ids[len(ids)-1]} {
				want := 2
				if id == secret {
					want = 0
				}
				got, err := conformance.ReadAll(context.Background(), fresh, id, 1, 9, whole)
				require.NoError(t, err)
				require.Len(t, got, want, id)
			}
		})
	}
}
