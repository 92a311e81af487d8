package transfer

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

// hook is a transport that calls a function before each request. A response of the function
// replaces the node's.
type hook struct {
	http.RoundTripper
	before func(*http.Request) *http.Response
}

func (h hook) RoundTrip(r *http.Request) (*http.Response, error) {
	if resp := h.before(r); resp != nil {
		return resp, nil
	}
	return h.RoundTripper.RoundTrip(r)
}

func (s *testStore) hooked(before func(*http.Request) *http.Response) *transferAPI {
	a := s.newAPI()
	a.client.HTTPClient.Transport = hook{a.client.HTTPClient.Transport, before}
	return a
}

// before returns an API that calls f once, before the first request whose target contains part.
func (s *testStore) before(part string, f func()) *transferAPI {
	var once sync.Once
	return s.hooked(func(r *http.Request) *http.Response {
		if strings.Contains(r.URL.RequestURI(), part) {
			once.Do(f)
		}
		return nil
	})
}

func errorResponse(r *http.Request, status int, body string) *http.Response {
	return &http.Response{StatusCode: status, Header: http.Header{}, Request: r, Body: io.NopCloser(strings.NewReader(body))}
}

// exportedIDs checks that file is a complete export, and returns its contexts.
func exportedIDs(t *testing.T, file []byte) (ids []string) {
	t.Helper()
	p, err := readExport(bytes.NewReader(file), selection{})
	require.NoError(t, err)
	require.True(t, bytes.HasSuffix(file, appendEndLine(nil, p.contexts, p.messages)), "%s", file[max(0, len(file)-100):])
	for b := range bytes.Lines(file) {
		if l, _ := parseLine(b); l.Type == "context" {
			c, err := parseContext(l.Context)
			require.NoError(t, err)
			ids = append(ids, c.ID)
		}
	}
	return ids
}

func TestNightlyExportReplacesTheFile(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	s.long("monday", 3)
	dir := t.TempDir()
	name, link := filepath.Join(dir, "nightly.ndjson"), filepath.Join(dir, "latest")
	exportFile(t, s, name)
	require.NoError(t, os.Chmod(name, 0o640))
	require.NoError(t, os.Symlink(name, link))
	monday := readFile(t, name)

	s.long("tuesday", 1500)
	ctx, kill := context.WithCancel(context.Background())
	x := &exporter{bar: quiet(), api: s.before("tuesday/messages?from_seq=1017", func() {
		second := (&exporter{api: s.api, bar: quiet()}).file(context.Background(), name)
		require.ErrorContains(t, second, "another export is writing")
		kill()
	})}
	require.ErrorIs(t, x.file(ctx, link), context.Canceled)
	require.Equal(t, monday, readFile(t, name), "an interrupted export keeps the finished one")

	var errs bytes.Buffer
	require.Equal(t, 0, Export([]string{"--addr", s.base, "-o", link}, io.Discard, &errs), errs.String())
	require.Contains(t, errs.String(), "resuming the unfinished export")
	require.ElementsMatch(t, []string{"monday", "tuesday"}, exportedIDs(t, readFile(t, name)))
	require.NoFileExists(t, name+partialSuffix)
	info, err := os.Stat(name)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o640), info.Mode())

	// Neither a partial file that is finished nor one that is garbage is taken for today's export.
	s.do("POST", "/v1/contexts/tuesday/purge", "")
	s.long("wednesday", 1)
	for _, partial := range [][]byte{monday, []byte("garbage\n")} {
		require.NoError(t, os.WriteFile(name, bytes.TrimSpace(monday), 0o600))
		require.NoError(t, os.WriteFile(name+partialSuffix, partial, 0o600))
		exportFile(t, s, name)
		require.ElementsMatch(t, []string{"monday", "wednesday"}, exportedIDs(t, readFile(t, name)))
	}
	err = (&exporter{api: s.api, bar: quiet(), only: []string{"monday"}}).file(context.Background(), name)
	require.ErrorContains(t, err, "it is an export of all contexts")
}

func TestPurgeDuringExport(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	s.long("before", 2)
	s.long("other", 2)
	for _, at := range []string{"victim?edits", "victim/messages?from_seq=1&", "victim/messages?from_seq=1017"} {
		for _, reused := range []int{0, 1, 1200} {
			for _, toFile := range []bool{false, true} {
				s.long("victim", 1100)
				x := &exporter{bar: quiet(), api: s.before(at, func() {
					s.do("POST", "/v1/contexts/victim/purge", "")
					if reused > 0 {
						s.long("victim", reused)
					}
				})}
				var out bytes.Buffer
				if name := filepath.Join(t.TempDir(), "x"); toFile {
					require.NoError(t, x.file(context.Background(), name))
					out.Write(readFile(t, name))
				} else {
					require.NoError(t, x.stream(context.Background(), &out))
				}
				want := []string{"before", "other"}
				if reused > 0 && at == "victim?edits" { // it was read after it was created again
					want = append(want, "victim")
				}
				require.ElementsMatch(t, want, exportedIDs(t, out.Bytes()), "%s, %d", at, reused)
				if reused > 0 {
					s.do("POST", "/v1/contexts/victim/purge", "")
				}
			}
		}
	}
}

// Wherever an export was interrupted, it resumes after some of its contexts were purged.
func TestPurgeBeforeResumption(t *testing.T) {
	suite.AllShards(t) // its ids must be in different shards
	s := openTestStore(t, shard.Options{})
	for _, id := range []string{"a", "b", "c", "d"} {
		s.long(id, 3)
	}
	name := filepath.Join(t.TempDir(), "x")
	exportFile(t, s, name)
	file := readFile(t, name)
	ids := exportedIDs(t, file)
	s.do("POST", "/v1/contexts/"+ids[0]+"/purge", "")
	s.do("POST", "/v1/contexts/"+ids[1]+"/purge", "")
	s.long(ids[1], 1)
	s.do("POST", "/v1/contexts/"+ids[2]+"/messages/purge?seq=2", "")
	cut := 0
	for line := range bytes.Lines(file) {
		cut += len(line)
		require.NoError(t, os.WriteFile(name, file[:cut], 0o600))
		exportFile(t, s, name)
		got := exportedIDs(t, readFile(t, name))
		if got[0] == ids[0] { // it was exported before its purge
			got = got[1:]
		}
		require.Equal(t, ids[1:], got, "cut at %d", cut)
	}
}

func TestExportOfLostMessages(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	s.long("a", 5)
	api := s.hooked(func(r *http.Request) *http.Response {
		if r.URL.Query().Get("from_seq") != "1" {
			return nil
		}
		return errorResponse(r, 410, `{"error":"messages_lost","message":"messages 1 to 2 are lost: neither this node nor the archive has them"}`)
	})
	require.ErrorContains(t, (&exporter{api: api, bar: quiet()}).stream(context.Background(), io.Discard), "--skip-lost")
	var out bytes.Buffer
	require.NoError(t, (&exporter{api: api, bar: quiet(), skipLost: true}).stream(context.Background(), &out))
	other := openTestStore(t, shard.Options{})
	_, err := importBytesOf(other, out.Bytes())
	require.NoError(t, err)
	got := other.contents().messages["a"]
	require.Contains(t, got[1], `"lost":true`)
	require.Equal(t, s.contents().messages["a"][2:], got[2:])

	want := s.contents()
	_, err = importBytesOf(s, out.Bytes())
	require.NoError(t, err)
	want.sameAs(t, s.contents()) // a placeholder is no purge
}

func TestStreamHoldsBackLargeContexts(t *testing.T) {
	var got bytes.Buffer
	out := newStreamOutput(&got)
	large := bytes.Repeat([]byte("0123456789abcde\n"), heldMax/16)
	for _, end := range []func() error{out.rollback, out.commit} {
		for _, b := range [][]byte{large, []byte("tail")} {
			_, err := out.Write(b)
			require.NoError(t, err)
		}
		require.Len(t, out.held, 4)
		require.NoError(t, end())
	}
	require.NoError(t, out.close())
	require.True(t, bytes.Equal(append(large, "tail"...), got.Bytes()))
}
