package node

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/pulse"
)

const (
	// lookEvery is how often the TLS files are read. Their contents are compared: renewals replace
	// files, links, or the directory that a link leads to.
	lookEvery = 10 * time.Second
	// remindEvery is how often a lasting fault of the certificates is logged.
	remindEvery = 24 * time.Hour
)

// reminder says when a lasting fault should be logged: at once when it is new, then every
// remindEvery.
type reminder struct {
	fault string
	at    time.Time
}

// due reports whether to log the fault now. An empty fault means that all is well.
func (r *reminder) due(fault string, now time.Time) bool {
	if fault == r.fault && (fault == "" || now.Sub(r.at) < remindEvery) {
		return false
	}
	r.fault, r.at = fault, now
	return fault != ""
}

// watch follows the TLS files until ctx ends. host is the one at which other nodes reach this node.
// Nobody waits for its end: a file on a network disk may hang.
func (c *certificates) watch(ctx context.Context, host string) {
	if c == nil {
		return
	}
	tick := pulse.NewTicker(c.every)
	defer tick.Stop()
	for {
		c.look(host, time.Now())
		c.remind(time.Now())
		select {
		case <-tick.C:
			tick.Next()
		case <-ctx.Done():
			return
		}
	}
}

// look reads the files, and puts them in force if they have changed and can be used.
func (c *certificates) look(host string, now time.Time) {
	text, sum, err := c.read()
	old := c.current.Load()
	if sum == old.sum {
		c.unusable.Store(nil)
		c.refused.due("", now)
		return
	}
	var files *tlsFiles
	if err == nil {
		files, err = c.parse(text, sum)
	}
	if err == nil {
		err = files.worse(old, host, now)
	}
	if err != nil {
		c.unusable.Store(&err)
		// The sum names the fault: the text of an error may hold the time.
		if c.refused.due(sum, now) {
			c.say(ops.LevelWarn, "certificate_refused", "the changed TLS files cannot be used, or not yet; "+
				"the old ones stay in use, and the files are read again every few seconds", "error", err)
		}
		return
	}
	c.unusable.Store(nil)
	c.refused.due("", now)
	c.current.Store(files)
	c.say(ops.LevelInfo, "certificate_renewed", "new connections use the changed TLS files",
		"subject", files.chain[0].Subject.String(), "ends", files.ends.NotAfter.UTC().Format(time.RFC3339))
}

// warnings returns a sentence for the status while a restart would load files that were rejected.
func (c *certificates) warnings() []string {
	if c == nil {
		return nil
	}
	err := c.unusable.Load()
	if err == nil {
		return nil
	}
	return []string{"its changed TLS files cannot be used; correct them before it restarts: " + (*err).Error()}
}

// worse returns why others would refuse f where they take old: f must pass the strictest check that
// old passes. f fails while the certificate is renewed and its authority's file is not yet, and
// after mistakes, such as another node's certificate.
func (f *tlsFiles) worse(old *tlsFiles, host string, now time.Time) error {
	for _, check := range []func(*tlsFiles) error{
		func(f *tlsFiles) error { _, err := f.verify(host, now); return err },
		// A single node's certificate may be for the name that its clients use.
		func(f *tlsFiles) error { _, err := f.verify("", now); return err },
		func(f *tlsFiles) error { return f.trustServer(f.chain, host, now) },
	} {
		if check(old) == nil {
			return check(f)
		}
	}
	return nil
}

// verify checks the node's own certificate as a client does that reaches it at host, and returns
// the chains to its authorities. An empty host is any.
func (f *tlsFiles) verify(host string, now time.Time) ([][]*x509.Certificate, error) {
	opt := x509.VerifyOptions{
		DNSName: host, Roots: f.pool, Intermediates: x509.NewCertPool(), CurrentTime: now,
	}
	for _, c := range f.chain[1:] {
		opt.Intermediates.AddCert(c)
	}
	return f.chain[0].Verify(opt)
}
