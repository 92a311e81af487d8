package node

import (
	"os"
	"strings"
	"time"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/internal/ops"
)

// recoveryMetrics writes the series of backups and of the standby. They are equal on all nodes.
func recoveryMetrics(m *ops.MetricsWriter, r place.Recovery, now time.Time) {
	m.Gauge("fastpaca_standby", "1 while TTL expiry is held and the archive is read-only, until fastpaca promote.", bit(r.Standby != place.Promoted))
	age := -1.0
	if r.BackupMs != 0 {
		age = max(now.Sub(time.UnixMilli(r.BackupMs)).Seconds(), 0)
	}
	m.Gauge("fastpaca_backup_age_seconds", "Time since the newest complete backup began; -1 if there was none.", age)
}

// OpenArchive opens the archive that the environment configures for a server, whether or not
// archiving is enabled. It does not connect.
func OpenArchive() (archive.Recoverable, error) {
	cfg, _, err := load(nil, func(name string) (string, bool) {
		if !onlyArchiving(strings.TrimSuffix(name, "_FILE")) {
			return "", false
		}
		return os.LookupEnv(name)
	})
	if err != nil {
		return nil, err
	}
	return openStore(&cfg.archive, os.LookupEnv)
}
