package pg

import (
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/pipe"
)

// driverFiles are the files that pgx reads when it parses a connection string. It does not tell
// which ones it has read.
var driverFiles = []struct{ key, variable, inHome string }{
	{"passfile", "PGPASSFILE", ".pgpass"},
	{"servicefile", "PGSERVICEFILE", ".pg_service.conf"},
	{"sslrootcert", "PGSSLROOTCERT", ".postgresql/root.crt"},
	{"sslcert", "PGSSLCERT", ".postgresql/postgresql.crt"},
	{"sslkey", "PGSSLKEY", ".postgresql/postgresql.key"},
}

// fileSetting matches a key of driverFiles and its value, with or without quotes.
var fileSetting = regexp.MustCompile(`\b(passfile|servicefile|sslrootcert|sslcert|sslkey)\s*=\s*(?:'([^']*)'|([^\s&]+))`)

// readsPipe reports whether parsing the connection string s may open a pipe.
func readsPipe(s string) bool {
	paths := namedFiles(unquote(strings.TrimSpace(s)))
	home, _ := os.UserHomeDir() // pgx reads no default files without it
	for _, file := range driverFiles {
		paths[file.key] = append(paths[file.key], os.Getenv(file.variable), filepath.Join(home, file.inHome))
	}
	if hasPipe(paths) {
		return true
	}
	// A service can name further files.
	return slices.ContainsFunc(paths["servicefile"], func(path string) bool {
		services, _ := os.ReadFile(path) // the parser reports a missing file that it needs
		return hasPipe(namedFiles(string(services)))
	})
}

// namedFiles returns the paths in a connection string or a service file, by their keys.
func namedFiles(text string) map[string][]string {
	paths := map[string][]string{}
	for _, match := range fileSetting.FindAllStringSubmatch(text, -1) {
		key, path := match[1], match[2]+match[3]
		decoded, _ := url.PathUnescape(path) // only a URL has escapes, so both forms count
		paths[key] = append(paths[key], path, decoded)
	}
	return paths
}

func hasPipe(paths map[string][]string) bool {
	for _, ofKey := range paths {
		if slices.ContainsFunc(ofKey, pipe.Is) {
			return true
		}
	}
	return false
}
