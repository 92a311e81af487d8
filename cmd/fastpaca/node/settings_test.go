package node

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/httpd"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/stretchr/testify/require"
	"github.com/urfave/cli/v3"
)

func loadWith(args []string, env map[string]string) (s settings, notes []string, err error) {
	cmd := Command(Build{})
	cmd.Action = func(context.Context, *cli.Command) error {
		s, notes, err = load(givenFlags(cmd), func(k string) (string, bool) { v, ok := env[k]; return v, ok })
		return err
	}
	err = cmd.Run(context.Background(), append([]string{"server"}, args...))
	return s, notes, err
}

func TestPortKeepsTheHost(t *testing.T) {
	for listen, want := range map[string]string{"": ":5000", "127.0.0.1:4000": "127.0.0.1:5000", "[::1]:1": "[::1]:5000"} {
		s, _, err := loadWith([]string{"--port", "5000"}, map[string]string{"FASTPACA_LISTEN": listen})
		require.NoError(t, err)
		require.Equal(t, want, s.listen)
	}
	_, _, err := loadWith([]string{"--port", "http"}, nil)
	require.ErrorContains(t, err, "--port")
}

func TestDefaultsAreTheSeeds(t *testing.T) {
	s, notes, err := loadWith(nil, nil)
	require.NoError(t, err)
	require.Empty(t, notes)
	require.Equal(t, ":4000", s.listen)
	require.Equal(t, "priv/raft", s.dataDir)
	require.Equal(t, "tiktoken:gpt-4o", s.estimator)
	require.Equal(t, 512, s.streamMax)
	require.Equal(t, 16<<20, s.maxBodyBytes)
	require.Equal(t, httpd.DefaultIdleTimeout, s.idleTimeout)
	require.Empty(t, s.apiKey)
	require.Equal(t, 5*time.Second, s.archive.interval)
	require.Equal(t, 5000, s.archive.batch)
	require.Equal(t, 1000, s.tailKeep)
	require.Equal(t, 5*time.Minute, s.parkAfter)
	require.Equal(t, 3, s.clusterSize)
	require.Empty(t, s.seeds)
	require.Equal(t, 5*time.Minute, s.clusterGrace)
}

// Streams of shards without a replica here are carried to other nodes, as many as clients may open.
func TestTheStreamLimitReachesTheCluster(t *testing.T) {
	s, _, err := loadWith(nil, map[string]string{"FASTPACA_STREAM_MAX_CONNECTIONS": "5000"})
	require.NoError(t, err)
	require.Equal(t, 5000, clusterOptions(&s, nil, nil, &ops.Logger{}).Streams)
}

func TestClusterSettings(t *testing.T) {
	s, notes, err := loadWith(nil, map[string]string{"FASTPACA_CLUSTER_SEED": "fastpaca.internal:4000, 10.0.0.2:4000,[::1]:4000", "FASTPACA_API_KEY": "key"})
	require.NoError(t, err)
	require.Empty(t, notes)
	require.Equal(t, []string{"fastpaca.internal:4000", "10.0.0.2:4000", "[::1]:4000"}, s.seeds)
	require.Equal(t, "key", s.clusterSecret, "the API key, where nothing else is set")
	s, _, err = loadWith([]string{"--cluster-secret", "other", "--cluster-grace-ms", "2000"}, map[string]string{"FASTPACA_API_KEY": "key"})
	require.NoError(t, err)
	require.Equal(t, "other", s.clusterSecret)
	require.Equal(t, 2*time.Second, s.clusterGrace)
}

// Lists that a template, a script or a YAML block makes lose no node.
func TestSeedListsAsPeopleWriteThem(t *testing.T) {
	for _, list := range []string{"a:1,b:2", " a:1 , b:2 ", "a:1,b:2,", ",a:1,,b:2", "a:1 b:2", "a:1,\n  b:2\n", "a:1\tb:2"} {
		s, _, err := loadWith(nil, map[string]string{"FASTPACA_CLUSTER_SEED": list})
		require.NoError(t, err, "%q", list)
		require.Equal(t, []string{"a:1", "b:2"}, s.seeds, "%q", list)
	}
}

func TestTLSSettingsGoTogether(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		_, _, err := loadWith(args, nil)
		require.ErrorContains(t, err, want)
	}
	f("FASTPACA_CLUSTER_TLS_KEY", "--cluster-tls-cert", "a.pem")
	f("FASTPACA_CLUSTER_TLS_CERT", "--cluster-tls-key", "a.pem")
	f("FASTPACA_CLUSTER_TLS_CA", "--cluster-tls-ca", "a.pem")
	_, err := openCertificates(&settings{tlsCert: "nothing.pem", tlsKey: "nothing.pem"}, nil)
	require.ErrorContains(t, err, "FASTPACA_CLUSTER_TLS_CERT")
	certs, err := openCertificates(&settings{}, nil)
	require.NoError(t, err)
	require.Nil(t, certs.accept())
	require.Nil(t, certs.dial())
}

func TestFlagBeatsEnvironmentBeatsDefault(t *testing.T) {
	env := map[string]string{"FASTPACA_LISTEN": ":5000", "FASTPACA_STREAM_MAX_CONNECTIONS": "7"}
	s, _, err := loadWith([]string{"--listen", ":6000"}, env)
	require.NoError(t, err)
	require.Equal(t, ":6000", s.listen)
	require.Equal(t, 7, s.streamMax)
}

func TestBadValuesNameTheVariable(t *testing.T) {
	f := func(env, value, want string) {
		t.Helper()
		_, _, err := loadWith(nil, map[string]string{env: value})
		require.ErrorContains(t, err, env)
		require.ErrorContains(t, err, want)
	}
	f("FASTPACA_LISTEN", "4000", "host:port")
	f("FASTPACA_LISTEN", "localhost:http", "port")
	f("FASTPACA_NODE_NAME", "two words", "spaces")
	f("FASTPACA_TOKEN_ESTIMATOR", "tiktoken:nope", "nope")
	f("FASTPACA_STREAM_MAX_CONNECTIONS", "many", "whole number")
	f("FASTPACA_STREAM_MAX_CONNECTIONS", "0", "from 1")
	f("FASTPACA_MAX_BODY_BYTES", "-1", "whole number")
	f("FASTPACA_API_KEY", "with space", "printable")
	f("FASTPACA_LOG_LEVEL", "loud", "loud")
	f("FASTPACA_READ_MODE", "yolo", "not one of")
	f("FASTPACA_CLUSTER_SIZE", "x", "whole number")
	f("MIGRATE_ON_BOOT", "perhaps", "true or false")
	f("FASTPACA_ARCHIVER_ENABLED", "maybe", "true or false")
	f("FASTPACA_ARCHIVE_ADAPTER", "mysql", "not one of")
	f("FASTPACA_ARCHIVE_FLUSH_INTERVAL_MS", "5 seconds", "whole number of milliseconds, or a number with a unit")
	f("FASTPACA_CLUSTER_SEED", "a:1,b", "host:port")
	f("FASTPACA_CLUSTER_SEED", ":4000", "no host")
	f("FASTPACA_CLUSTER_SEED", "http://10.0.0.1:4000/", "leave http:// out and write host:port, such as 10.0.0.1:4000")
	f("FASTPACA_CLUSTER_SEED", "10.0.0.1", "such as 10.0.0.1:4000")
	f("FASTPACA_CLUSTER_SEED", `"10.0.0.1:4000"`, "port")
	f("FASTPACA_CLUSTER_SEED", " , ", "names no node")
	f("FASTPACA_ZONE", "$(ZONE)", "letters, digits")
	f("FASTPACA_CLUSTER_GRACE_MS", "5ms", "from 1s to 7d")
}

func TestEverySizeAndDurationAcceptsAUnit(t *testing.T) {
	for _, row := range table() {
		for suffix, spellings := range map[string][2]string{"_BYTES": {"16777216", "16MiB"}, "_MS": {"600000", "10m"}} {
			if !strings.HasSuffix(row.env, suffix) {
				continue
			}
			var plain, withUnit settings
			require.NoError(t, row.parse(&plain, spellings[0]), row.env)
			require.NoError(t, row.parse(&withUnit, spellings[1]), row.env)
			require.Equal(t, plain, withUnit, row.env)
		}
	}
}

func TestWhatDoesNotWorkYetIsRefused(t *testing.T) {
	f := func(env, value, want string) {
		t.Helper()
		_, _, err := loadWith(nil, map[string]string{env: value})
		require.ErrorContains(t, err, env)
		require.ErrorContains(t, err, want)
	}
	f("FASTPACA_READ_MODE", "lease", "do not exist")
}

func TestSettingsWithoutEffectAreNoted(t *testing.T) {
	_, notes, err := loadWith(nil, map[string]string{"DATABASE_URL": "postgres://x", "FASTPACA_ARCHIVER_BATCH_SIZE": "10"})
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"DATABASE_URL", "FASTPACA_ARCHIVER_BATCH_SIZE"}, notes)
	_, notes, err = loadWith([]string{"--archiver-enabled", "true"}, map[string]string{"DATABASE_URL": "postgres://x", "FASTPACA_ARCHIVER_BATCH_SIZE": "10"})
	require.NoError(t, err)
	require.Empty(t, notes)
}

func TestDataDirIsAnAlias(t *testing.T) {
	s, _, err := loadWith([]string{"--data-dir", "mine"}, map[string]string{"FASTPACA_RAFT_DATA_DIR": "other"})
	require.NoError(t, err)
	require.Equal(t, "mine", s.dataDir)
}

func TestLimitsFitTogether(t *testing.T) {
	_, _, err := loadWith([]string{"--wal-segment-bytes", "4194304"}, nil)
	require.ErrorContains(t, err, "FASTPACA_MAX_BODY_BYTES")
	_, _, err = loadWith([]string{"--wal-hard-limit-bytes", "1048576"}, nil)
	require.ErrorContains(t, err, "FASTPACA_WAL_HARD_LIMIT_BYTES")
}

var (
	settingRow  = regexp.MustCompile("(?m)^\\| `([A-Z0-9_]+)` \\| (.*?) ?\\| (.*) \\|$")
	settingCode = regexp.MustCompile("`([^`]*)`")
	settingLink = regexp.MustCompile(`\[[^]]*\]\(([^)]*)\)`)
)

// TestConfigurationPage keeps docs/configuration.md in step with the table: each setting once, with its default and the
// description that `fastpaca server -h` prints. Values in backticks are there to be typed, so each must be accepted.
func TestConfigurationPage(t *testing.T) {
	text, err := os.ReadFile("../../../docs/configuration.md")
	require.NoError(t, err)
	got := map[string][]string{}
	for _, m := range settingRow.FindAllStringSubmatch(string(text), -1) {
		require.NotContains(t, got, m[1], "twice")
		got[m[1]] = m[2:]
	}
	require.Len(t, got, len(table()), "docs/configuration.md has rows for settings that do not exist, or lacks some")
	for _, row := range table() {
		require.Equal(t, strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(row.env, "FASTPACA_"), "_", "-")), row.flag, "the page says so")
		def := row.def
		if def != "" {
			def = "`" + def + "`"
		}
		require.Contains(t, got, row.env, "docs/configuration.md lacks this row:\n| `%s` | %s | %s |", row.env, def, row.help)
		cells := got[row.env]
		require.Equal(t, def, cells[0], row.env)
		plain := settingLink.ReplaceAllString(strings.ReplaceAll(cells[1], "`", ""), "docs/$1")
		plain = strings.ReplaceAll(plain, "docs/#addresses", "docs/configuration.md")
		require.Equal(t, row.help, plain, "%s: the page and the help describe it differently", row.env)
		for _, code := range settingCode.FindAllStringSubmatch(cells[1], -1) {
			value := code[1]
			if strings.HasPrefix(value, "FASTPACA_") || strings.HasPrefix(value, "AWS_") || strings.HasPrefix(value, "503 ") {
				continue
			}
			require.NoError(t, row.parse(&settings{}, value), "%s: the page prints a value that is refused", row.env)
		}
	}
}
