package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/fastpaca/context-store/httpd"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/ops"
)

const (
	// apiKeysEvery is how often the keys file is read. Comparing contents also notices a
	// swapped symbolic link, which is how Kubernetes updates a mounted secret.
	apiKeysEvery = time.Second
	// maxAPIKeysBytes bounds the keys file.
	maxAPIKeysBytes = 4 << 20
)

// protectPeers makes sure that a node with named keys has a cluster secret. Other nodes act as
// admins, so without one, the peer protocol would be a way around the keys.
func (s *settings) protectPeers() error {
	switch {
	case s.apiKeysFile == "" || s.clusterSecret != "":
	case len(s.seeds) > 0:
		return errors.New("with FASTPACA_API_KEYS_FILE, a cluster needs FASTPACA_CLUSTER_SECRET, the same on every node: " +
			"make one with openssl rand -hex 32")
	default:
		// A single node, which nobody can join until the secret is set.
		s.clusterSecret = rand.Text()
	}
	return nil
}

// startAccess sets cfg.keys and cfg.auditLog, and reloads the keys until stop is called. SIGHUP
// is caught even without a keys file, so that it never kills the node.
func startAccess(ctx context.Context, cfg *settings, log *ops.Logger) (stop func(), err error) {
	keys, err := openKeysFile(cfg.apiKeysFile, log.Func())
	if err != nil {
		return nil, err
	}
	if cfg.keys = keys.ring; cfg.audit > httpd.AuditOff {
		cfg.auditLog = log.Audit()
	}
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	ctx, cancel := context.WithCancel(ctx)
	go keys.watch(ctx, hangup)
	return func() {
		cancel()
		signal.Stop(hangup)
		cfg.auditLog.Close()
	}, nil
}

// keysFile keeps a keyring in step with FASTPACA_API_KEYS_FILE.
type keysFile struct {
	path string
	ring *access.Keyring // nil without a file
	say  ops.LogFunc

	loaded  string // the text in force
	refused string // the last error that was logged
}

// openKeysFile loads the keys. At the start there are no old keys to keep, so a fault is an error.
func openKeysFile(path string, say ops.LogFunc) (*keysFile, error) {
	k := &keysFile{path: path, say: say}
	if path == "" {
		return k, nil
	}
	k.ring = &access.Keyring{}
	if err := k.load(); err != nil {
		return nil, fmt.Errorf("FASTPACA_API_KEYS_FILE: %w", err)
	}
	return k, nil
}

func (k *keysFile) load() error {
	f, err := os.Open(k.path)
	if err != nil {
		return err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxAPIKeysBytes+1))
	switch {
	case err != nil:
		return err
	case len(text) > maxAPIKeysBytes:
		return errors.New("the file is larger than 4 MiB")
	case len(text) > 0 && string(text) == k.loaded:
		return nil
	}
	n, err := k.ring.Load(text)
	if err == nil {
		k.loaded = string(text)
		k.say(ops.LevelInfo, "api_keys_loaded", "requests are checked with the keys of this file", "file", k.path, "keys", n)
	}
	return err
}

// watch reloads the file when it changes and when hangup receives, until ctx ends.
func (k *keysFile) watch(ctx context.Context, hangup <-chan os.Signal) {
	if k.ring == nil {
		return
	}
	tick := time.NewTicker(apiKeysEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-hangup:
			// An operator expects a line in the log either way.
			k.loaded, k.refused = "", ""
		}
		if err := k.load(); err == nil {
			k.refused = ""
		} else if err.Error() != k.refused {
			k.refused = err.Error()
			k.say(ops.LevelError, "api_keys_failed", "the keys file cannot be used, and the previous keys stay in use",
				"file", k.path, "error", k.refused)
		}
	}
}
