package node

import (
	"regexp"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/urfave/cli/v3"
)

// secrets are the settings that have a variant NAME_FILE.
var secrets = []string{
	"FASTPACA_API_KEY", "FASTPACA_TOKEN_SECRET", "FASTPACA_CLUSTER_SECRET", "DATABASE_URL",
	"FASTPACA_OPENAI_API_KEY", "FASTPACA_ANTHROPIC_API_KEY", "FASTPACA_CLUSTER_SECRET_PREVIOUS", "FASTPACA_RETIRED_SECRETS",
}

// secretFile returns the row of the _FILE variant of a secret. It must follow the secret's own row,
// whose value it replaces.
func secretFile(env, flag string) setting {
	return setting{env + "_FILE", flag, "", "file that holds the value of " + env, func(s *settings, path string) error {
		if path == "" {
			return nil
		}
		read := ask.ReadSecret
		switch env {
		case "FASTPACA_RETIRED_SECRETS":
			read = ask.ReadSecrets
		case "DATABASE_URL":
			s.archive.databaseFile = path
		}
		value, err := read(path)
		if err != nil {
			return err
		}
		rows := table()
		return rows[slices.IndexFunc(rows, func(r setting) bool { return r.env == env })].parse(s, value)
	}}
}

// secretOf returns the secret whose _FILE variant env is.
func secretOf(env string) (secret string, ok bool) {
	secret, ok = strings.CutSuffix(env, "_FILE")
	return secret, ok && slices.Contains(secrets, secret)
}

// notSettings matches variables that are meant for other programs: those of the clients, the image
// and the tests, and those that Kubernetes injects for a Service whose name starts with "fastpaca".
var notSettings = regexp.MustCompile(`^FASTPACA_(ADDR|SERVERS|RUN_AS|BIN|(TEST|FAULTS|JEPSEN)_.*)$` +
	`|_SERVICE_(HOST|PORT)|_PORT_\d+_(TCP|UDP|SCTP)`)

// warnUnknown logs each FASTPACA_* variable of environ that is not a setting. It never logs a
// value, since a misspelled variable often holds a secret.
func warnUnknown(environ []string, say ops.LogFunc) {
	const prefix = "FASTPACA_"
	var known []string
	for _, row := range table() {
		known = append(known, row.env)
	}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		upper := strings.ToUpper(name)
		serviceLink := strings.HasSuffix(name, "_PORT") && strings.HasPrefix(value, "tcp://")
		if !strings.HasPrefix(upper, prefix) || slices.Contains(known, name) || notSettings.MatchString(name) || serviceLink {
			continue
		}
		say(ops.LevelWarn, "unknown_variable", "this variable is not a setting and is ignored; check its spelling",
			"variable", name, "nearest", nearestSetting(strings.TrimPrefix(upper, prefix), known))
	}
}

// nearestSetting returns the known variable that is most like name, which has no prefix. A variable
// that ends with the name is nearest: DATA_DIR is RAFT_DATA_DIR.
func nearestSetting(name string, known []string) string {
	var candidates []*cli.Command // the library compares only the names of commands and flags
	variables := map[string]string{}
	for _, variable := range known {
		short := strings.TrimPrefix(variable, "FASTPACA_")
		if strings.HasSuffix(variable, "_"+name) {
			return variable
		}
		variables[short] = variable
		candidates = append(candidates, &cli.Command{Name: short})
	}
	return variables[cli.SuggestCommand(candidates, name)]
}
