package node

import (
	"cmp"
	"sync"
	"time"

	"github.com/fastpaca/context-store/archive/s3"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/pipe"
)

// currentURL is pg.Config.CurrentURL.
func (cfg *archiveSettings) currentURL() (string, error) {
	if cfg.databaseFile == "" {
		return cfg.databaseURL, nil // its password may be in PGPASSFILE
	}
	if pipe.Is(cfg.databaseFile) {
		return cfg.databaseURL, nil
	}
	return ask.ReadSecret(cfg.databaseFile)
}

// readS3Keys reads the AWS_* variables, or their files.
func readS3Keys(env func(string) (string, bool)) (s3.Keys, error) {
	access, accessErr := ask.Secret(env, "AWS_ACCESS_KEY_ID")
	secret, secretErr := ask.Secret(env, "AWS_SECRET_ACCESS_KEY")
	session, sessionErr := ask.Secret(env, "AWS_SESSION_TOKEN")
	return s3.Keys{Access: access, Secret: secret, Session: session}, cmp.Or(accessErr, secretErr, sessionErr)
}

// hasPipedS3Key reports whether one of the files of readS3Keys cannot be read again. All keys then
// keep their first values, because they belong together.
func hasPipedS3Key(env func(string) (string, bool)) bool {
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"} {
		path, _ := env(name + "_FILE")
		if pipe.Is(path) {
			return true
		}
	}
	return false
}

// loginReporter returns a function that logs an unusable login, which would fail the next start.
// It returns nil without a log.
func (cfg *archiveSettings) loginReporter() func(error) {
	if cfg.say == nil {
		return nil
	}
	var mu sync.Mutex
	var unusable reminder
	return func(err error) {
		fault := ""
		if err != nil {
			fault = err.Error()
		}
		mu.Lock()
		defer mu.Unlock()
		if unusable.due(fault, time.Now()) {
			cfg.say(ops.LevelWarn, "archive_login_unusable", "the archive's login cannot be read, and the last good one stays in use; "+
				"correct its file before the node restarts", "error", fault)
		}
	}
}
