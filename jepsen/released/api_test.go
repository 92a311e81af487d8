package released

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestAPI: a program written against the previous release gets the answers that it got then.
func TestAPI(t *testing.T) {
	eachRelease(t, "api.json", func(t *testing.T, dir string) {
		t.Parallel() // several sessions wait for a timeout of their server
		file := filepath.Join(dir, "api.json")
		sessions, err := Load(file)
		require.NoError(t, err)
		for i, session := range sessions {
			t.Run(session.Name, func(t *testing.T) {
				bin, err := build()
				require.NoError(t, err)
				data := t.TempDir()
				s, err := session.Start(bin, data)
				started(t, s, err, filepath.Join(data, "first"))
				replay(t, s, session.Exchanges, APIVolatile, true)
				if i == 0 {
					checkSurface(t, s, filepath.Join(dir, "surface.json"))
				}
			})
		}
		if *accept != "" {
			require.NoError(t, Save(file, sessions))
		}
	})
}

// checkSurface demands every command, flag, variable, metric and route of the file. s must have
// served the recorded requests: some metrics appear with the first event that they count.
func checkSurface(t *testing.T, s *Server, file string) {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	want := decode[Surface](t, text)
	got, err := ReadSurface(s)
	require.NoError(t, err)
	wantAll(t, "command", want.Commands, got.Commands)
	for command, flags := range want.Flags {
		wantAll(t, "flag of "+command, flags, got.Flags[command])
	}
	wantAll(t, "variable", want.Variables, got.Variables)
	wantAll(t, "route", want.Routes, got.Routes)
	wantAll(t, "word of fastpaca status", want.Status, got.Status)
	for _, m := range want.Metrics {
		// A metric may gain labels: queries by name and label still find it.
		name, labels, _ := strings.Cut(strings.TrimSuffix(m, "}"), "{")
		found := slices.ContainsFunc(got.Metrics, func(now string) bool {
			n, l, _ := strings.Cut(strings.TrimSuffix(now, "}"), "{")
			return n == name && subset(strings.Split(labels, ","), append(strings.Split(l, ","), ""))
		})
		if !found {
			t.Errorf("metric %s is gone", m)
		}
	}

	version, err := Run(s.bin, "version")
	require.NoError(t, err)
	require.Regexp(t, `^fastpaca \S+\n$`, string(version))
	checked, err := s.Run("status", "--check")
	require.NoError(t, err)
	require.Empty(t, checked)
	status, err := s.Run("status", "--json")
	require.NoError(t, err)
	cluster, err := s.Do(read("/v1/cluster"))
	require.NoError(t, err)
	require.Empty(t, Missing(cluster.Answer, status, APIVolatile))
}

func subset(want, got []string) bool {
	return !slices.ContainsFunc(want, func(s string) bool { return !slices.Contains(got, s) })
}

func wantAll(t *testing.T, what string, want, got []string) {
	t.Helper()
	require.NotEmpty(t, got, what)
	for _, name := range want {
		if !slices.Contains(got, name) {
			t.Errorf("%s %q is gone", what, name)
		}
	}
}

// TestEveryRouteIsRecorded: the recording has a success and an error of each route that the version
// described. checkSurface reads the metrics and the description.
func TestEveryRouteIsRecorded(t *testing.T) {
	fixed := map[string]bool{"upsert": true, "purge": true} // below .../messages
	eachRelease(t, "api.json", func(t *testing.T, dir string) {
		text, err := os.ReadFile(filepath.Join(dir, "surface.json"))
		require.NoError(t, err)
		sessions, err := Load(filepath.Join(dir, "api.json"))
		require.NoError(t, err)
		good, bad := map[string]bool{}, map[string]bool{}
		for _, s := range sessions {
			for _, e := range s.Exchanges {
				parts := strings.Split(path(e.Path), "/")
				if len(parts) > 3 && parts[2] == "contexts" {
					parts[3] = "{id}"
				}
				if len(parts) > 5 && parts[4] == "messages" && !fixed[parts[5]] {
					parts[5] = "{message_id}"
				}
				if len(parts) > 5 && parts[4] == "drafts" {
					parts[5] = "{key}"
				}
				if len(parts) > 4 && parts[3] == "nodes" {
					parts[4] = "{name}"
				}
				if len(parts) > 3 && parts[2] == "purges" {
					parts[3] = "{purge_id}"
				}
				route := e.Method + " " + strings.Join(parts, "/")
				good[route] = good[route] || e.Status < 400
				bad[route] = bad[route] || e.Status >= 400
			}
		}
		for _, route := range decode[Surface](t, text).Routes {
			if strings.Contains(route, "?") || route == "GET /metrics" || route == "GET /openapi.json" {
				continue
			}
			if strings.Contains(route, "/conversations") {
				continue // with ids made by chance: OpenAI's packages use them in e2e/conformance
			}
			// The bodies of a backup are private to fastpaca backup and fastpaca restore.
			if !good[route] && route != "POST /v1/cluster/backup" {
				t.Errorf("no success of %s", route)
			}
			if !bad[route] && route != "GET /health/live" {
				t.Errorf("no error of %s", route)
			}
		}
	})
}
